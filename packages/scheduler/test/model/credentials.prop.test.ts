import * as fc from "fast-check";
import { expect, it } from "vitest";
import { errorFrom } from "../../src/errors/stored-error.ts";
import { headlineOf, messageOf } from "../../src/errors/thrown.ts";
import { FAILING, placesOf, spreadError } from "../contracts/credentials.ts";
import { memoryStore } from "../support/internal-stores.ts";

const secrets = fc.stringMatching(/^[A-Za-z0-9_-]{12,40}$/).map((tail) => `s3${tail}`);

const texts = fc.constantFrom<(secret: string) => string>(
  (secret) => `postgres://app:${secret}@db.example.com/shop`,
  (secret) => `postgres://app:a/b#${secret}@db.example.com/shop`,
  (secret) => `smtp://ada@example.com:${secret}@mail.example.com`,
  (secret) => `git clone https://ghp_0000${secret}@example.com/shop.git`,
  (secret) => `curl -H "X-Api-Key: ${secret}" https://api.example.com`,
  (secret) => `curl -H "Cookie: theme=dark; id=${secret}"`,
  (secret) => JSON.stringify({ body: JSON.stringify({ password: secret }) }),
  (secret) => `Key (tenant, api_token)=(17, ${secret}) already exists.`,
  (secret) => `Failing row contains (null, ${secret}).`,
  (secret) => JSON.stringify({ headers: { cookie: `sid=${secret}`, authorization: secret } }),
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
  (secret) => `DB_PASS=${secret} AIRFLOW_PASS=${secret} migrate`,
  (secret) => `bypass=1,smtpPass=${secret}`,
  (secret) => `user=app pass=12-${secret}`,
  (secret) => `STRIPE_KEY=${secret}`,
  (secret) => `otp=${secret}`,
  (secret) => `sk_live_${secret}`,
  (secret) => `BOT_KEY=xoxb-17-${secret}`,
  (secret) => `https://hooks.slack.com/services/T0/B0/${secret}`,
  (secret) => `https://discord.com/api/v10/webhooks/17/${secret}?wait=true`,
  (secret) => `https://api.telegram.org/bot123456:${secret}/sendMessage`,
  (secret) => `app:${secret}@tcp(db:3306)/shop`,
  (secret) => `dsn=app:a@b/${secret}:c@unix(/run/mysql.sock)/shop`,
  (secret) => `postgres://app:17?${secret}@db/shop`,
  (secret) => `postgres://app:a?b=${secret}@db/shop`,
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

it("the text of an error has no planted secret", async () => {
  await fc.assert(
    fc.property(secrets, texts, errors, (secret, textOf, errorOf) => {
      const error = errorOf(textOf(secret));
      expect(messageOf(error) + headlineOf(error).message).not.toContain(secret);
    }),
    { numRuns: 1_000 },
  );
});

const ORDINARY = { tokenCount: 12, nextPageToken: "page-17", authorizationId: "auth_17" };

it("an error keeps its ordinary fields on every path, and no planted secret", async () => {
  await fc.assert(
    fc.property(secrets, texts, async (secret, textOf) => {
      const text = textOf(secret);
      const fields = { ...ORDINARY, missingHeaders: ["x-request-id"], max_tokens: 4096 };
      const hidden = {
        config: { connectionString: text },
        output: Buffer.from(text),
        apiKey: secret,
      };
      const fail = () =>
        Promise.reject(Object.assign(new Error(`refused: ${text}`), fields, hidden));
      const { texts, messages, given, search } = await spreadError(memoryStore, fail);
      expect(placesOf(secret, texts)).toEqual([]);
      expect(await search(secret)).toBe(0);
      for (const id of FAILING) expect(messages[id], id).toContain("refused: ");
      expect(given).toMatchObject({ replayed: fields, ofChild: ORDINARY, onFailed: ORDINARY });
    }),
    { numRuns: 20, endOnFailure: true },
  );
}, 120_000);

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
  "https://registry.example.com:8443/@mesh/jobs",
  "ssh://git@example.com:22/shop",
  "file:///C:/shop/node_modules/@mesh/jobs/index.js",
  "password: must have 12 characters",
  "Unexpected token: shop_2027",
  "Authorization: required",
  "http://h:3000?email=ada@example.com",
  "http://h?at=12:30&email=ada@example.com",
  "bypass=cache compass=north BOARDING_PASS=LH17 boardingPass=LH17",
  "pass=12, fail=3",
  "checks did not pass: build-2027",
  "CACHE_KEY=user-17 S3_KEY=a.csv idempotencyKey=order-17 foreignKey=user_id",
  "task_live_report has no ghs_amount",
  "https://discord.com/api/channels/17/messages",
  "dial failed: app@tcp(db:3306)/shop",
])("%s stays as it is, with its fields", (message) => {
  const error = Object.assign(new Error(message), { orderId: "order-17", attempt: 2 });
  expect(errorFrom(messageOf(error))).toMatchObject({ message, orderId: "order-17", attempt: 2 });
});

it("keeps the host and query of a URL with a password", () => {
  expect(headlineOf(new Error("http://app:a@b@h:3000?email=ada@example.com")).message).toContain(
    "http://app:[omitted]@h:3000?email=ada@example.com",
  );
});

const SECRET_URL = "postgres://app:made-up-17@db.invalid/shop";

it("masks a long message, whose stack keeps its frames", () => {
  const text = messageOf(new Error(`${SECRET_URL} ${"a=b: ".repeat(1_000_000)}`));
  expect(text).toMatch(/^Error: postgres:\/\/app:\[omitted\]@.*\n +at /s);
});
