import { execFile } from "node:child_process";
import { promisify } from "node:util";
import fc from "fast-check";
import { expect, it } from "vitest";
import type { HandlerContext } from "../../src/index.ts";
import { errorFrom } from "../../src/model/stored-error.ts";
import { headlineOf, messageOf } from "../../src/model/thrown.ts";
import { createTestScheduler } from "../../src/testing.ts";

const secrets = fc.stringMatching(/^[A-Za-z0-9_-]{12,40}$/).map((tail) => `s3${tail}`);

const texts = fc.constantFrom<(secret: string) => string>(
  (secret) => `postgres://app:${secret}@db.example.com/shop`,
  (secret) => `redis://:${secret}@cache:6379`,
  (secret) => `https://api.example.com/v1?page=2&access_token=${secret}`,
  (secret) => `host=db user=app password=${secret} dbname=shop`,
  (secret) => `host=db password='two ${secret}'`,
  (secret) => `host=db password = ${secret}`,
  (secret) => `Server=db;User Id=app;Pwd=${secret};`,
  (secret) => `AccountName=shop;AccountKey=${secret}==;EndpointSuffix=example.com`,
  (secret) => `PGPASSWORD=${secret} pg_dump shop`,
  (secret) => `AWS_SECRET_ACCESS_KEY="${secret}" aws s3 ls`,
  (secret) => `mongodump --password ${secret}`,
  (secret) => `/usr/bin/mysqldump -h db -uapp -p${secret} shop`,
  (secret) => `curl -sf -u app:${secret} https://api.example.com`,
  (secret) => `curl --user "app:${secret}" https://api.example.com`,
  (secret) => `redis-cli -h cache -a ${secret} save`,
  (secret) => `deploy --api-key=${secret}`,
  (secret) => `curl -H "Authorization: Bearer ${secret}"`,
  (secret) => `Authorization: Basic ${secret}`,
  (secret) => `the body {"user":"ada","password":"${secret}"}`,
  (secret) => `Invalid \`prisma.user.create()\` invocation:\n{\n  password: "${secret}",\n}`,
);

const errors = fc.constantFrom<(text: string) => unknown>(
  (text) => text,
  (text) => new Error(`failed: ${text}`),
  (text) => new Error("failed", { cause: new TypeError(text) }),
  (text) => new AggregateError([new Error(text), text]),
  (text) => Object.assign(new Error("failed"), { stderr: text }),
  (text) => Object.assign(new Error("failed"), { errors: text }),
  (text) => ({ detail: { lines: [text] } }),
);

it("the text of an error has no planted secret", () => {
  fc.assert(
    fc.property(secrets, texts, errors, (secret, textOf, errorOf) => {
      const error = errorOf(textOf(secret));
      expect(messageOf(error) + headlineOf(error).message).not.toContain(secret);
    }),
    { numRuns: 1_000 },
  );
});

it("a caught error is replayed without a planted secret", async () => {
  await fc.assert(
    fc.asyncProperty(secrets, texts, async (secret, textOf) => {
      const text = textOf(secret);
      const thrown = Object.assign(new Error(text), { config: { connectionString: text } });
      const handler = async ({ step }: HandlerContext) => {
        const caught = await step("read", () => Promise.reject(thrown)).catch((error) => error);
        await step("later", () => {}, { delaySeconds: 60 });
        return [caught.message, caught.config];
      };
      const test = createTestScheduler({ now: 0, work: { sync: { handler } } });
      const job = await test.waitFor((await test.enqueue({ work: "sync" })).id);
      expect(JSON.stringify(job.result)).toContain("[omitted]");
      expect(JSON.stringify(job)).not.toContain(secret);
    }),
  );
});

const SECRET_URL = "postgres://app:made-up-17@db.invalid/shop";

it.each<[string, () => Promise<unknown>]>([
  ["execFile", () => promisify(execFile)(process.execPath, ["-e", "process.exit(1)", SECRET_URL])],
  ["fetch", () => fetch(SECRET_URL.replace("postgres", "https"))],
])("the failure of %s shows its host, and not its password", async (_, call) => {
  const test = createTestScheduler({ now: 0, work: { call } });
  const job = await test.waitFor((await test.enqueue({ work: "call" })).id);
  expect(job.message).toContain("app:[omitted]@db.invalid");
  const messages = test.events.map(({ message }) => message);
  expect(JSON.stringify([job, messages])).not.toContain("made-up-17");
});

it.each([
  'password authentication failed for user "app"',
  "Bearer token is missing",
  "Bearer authentication failed.",
  "Basic multi-factor plan needed",
  `Unexpected token: "shop_17"`,
  "the limit is max_tokens=4096",
  "missingHeaders=x-request-id",
  "authorizationId=auth_17 nextPageToken=abc17",
  "duplicate key=17: Key (id)=(17) already exists",
  "token=undefined",
  "--password is required",
  "mysqldump -P3306 --port 3306 -p shop",
  "docker run -p8080:80 -u 1000:1000 -a stdout shop",
  "https://api.example.com/v1?page=2&code=DE",
  "git@example.com:shop/app.git",
])("%s stays as it is, with its fields", (message) => {
  const error = Object.assign(new Error(message), { orderId: "order-17", attempt: 2 });
  expect(errorFrom(messageOf(error))).toMatchObject({ message, orderId: "order-17", attempt: 2 });
});

it("masks a long message, whose stack keeps its frames", () => {
  const text = messageOf(new Error(`${SECRET_URL} ${"a=b: ".repeat(1_000_000)}`));
  expect(text).toMatch(/^Error: postgres:\/\/app:\[omitted\]@.*\n +at /s);
});
