import * as fc from "fast-check";
import { expect, it } from "vitest";
import { errorFrom } from "../../src/errors/stored-error.ts";
import { headlineOf, messageOf } from "../../src/errors/thrown.ts";
import { FAILING, placesOf, spreadError } from "../contracts/credentials.ts";
import { memoryStore } from "../support/internal-stores.ts";

const secrets = fc.stringMatching(/^[A-Za-z0-9_-]{12,40}$/).map((tail) => `s3cret00${tail}`);

/** A few forms suffice, because `@mesh/input` tests its scanner with the whole table of cases. */
const texts = fc.constantFrom<(secret: string) => string>(
  (secret) => `postgres://app:${secret}@db.example.com/shop`,
  (secret) => `https://api.example.com/v1?page=2&access_token=${secret}`,
  (secret) => `Command failed: mongodump -u backup -p ${secret} --out /backups`,
  (secret) => `curl -H "Authorization: Bearer ${secret}"`,
  (secret) => `host=db password='two ${secret}'`,
  (secret) => JSON.stringify({ body: JSON.stringify({ password: secret }) }),
  (secret) => `Invalid \`prisma.user.create()\` invocation:\n{\n  password: "${secret}",\n}`,
  (secret) => `Failing row contains (null, ${secret}).`,
  (secret) => `sk_live_${secret}`,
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

const ORDINARY = {
  tokenCount: 12,
  nextPageToken: "page-17",
  authorizationId: "auth_17",
  header: "Amount",
  token: "}",
  _tag: "Quota",
};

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
  `Unexpected token: "shop_17"`,
  "docker run -p8080:80 -u 1000:1000 -a stdout shop",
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
