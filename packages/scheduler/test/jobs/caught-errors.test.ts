import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { describe, expect, it } from "vitest";
import { copyError, decodeError, errorClasses } from "../../src/handlers/steps/replayed-error.ts";
import { createScheduler, type HandlerContext, RateLimitError } from "../../src/index.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { schedulerOf } from "../support/one-handler.ts";

const DAY = { timeoutSeconds: 86_400 };
const refusal = (cause?: unknown) => new RateLimitError({ seconds: 60, cause });

/** The function of a step that throws so many times, and then succeeds. */
function failing(times: number, error: unknown = new Error("no")): () => string {
  let calls = 0;
  return () => {
    if (++calls <= times) throw error;
    return "done";
  };
}

/** Catches the error and waits. A second build, with the classes `after`, then resumes the Job. */
async function replayOf<T>(error: T, before: unknown[] = [], after = before) {
  const store = memoryStore(() => 0);
  const call = failing(1, error);
  let copy = error;
  const start = (errors: unknown[]) => {
    async function handler({ step, receive }: HandlerContext) {
      copy = await step("call", call).catch((caught) => caught);
      await receive("go", DAY);
    }
    return createScheduler({
      store,
      work: { a: { errors: errors as never, handler } },
      onEvent() {},
    });
  };
  const first = start(before);
  await first.enqueue({ work: "a", id: "x" });
  await first.runDue();
  const [job] = await store.loadJobs([{ namespace: "default", id: "x" }]);
  const stored = JSON.stringify(job && (await store.jobData.read(job, "step")));
  await first.send("x", "go", null);
  await start(after).runDue();
  return { copy, stored };
}

describe("a stored error", () => {
  it.each<object>([
    { config: { headers: { Authorization: "s3cret" }, data: "s3cret", url: "/hooks/s3cret" } },
    { request: { _header: "Authorization: s3cret", agent: { sockets: { s3cret: [] } } } },
    { response: { headers: { "set-cookie": ["s3cret"] }, data: { access_token: "s3cret" } } },
    { response: { rawHeaders: ["Set-Cookie", "s3cret"] } },
    { headers: new Headers({ authorization: "s3cret", "x-auth": "s3cret" }) },
    { headers: new Map([["x-api-key", "s3cret"]]) },
    { url: "https://a.example/?key=s3cret", urls: ["postgres://me:s3cret@db"] },
    { url: new URL("https://me:s3cret@a.example/?key=s3cret") },
    { request: "https://a.example/hooks/s3cret", options: { hostname: "a", path: "/s3cret" } },
    { accessToken: "s3cret", client_secret: "s3cret", APIKEY: "s3cret", authHeader: "s3cret" },
    { passwordHash: "s3cret", AWS_SECRET_ACCESS_KEY: "s3cret", tokens: { refresh: "s3cret" } },
    { link: "/a?page=7&X-Amz-Signature=s3cret&subscription-key=s3cret#access_token=s3cret" },
    { link: "/login?next=/a?sig=s3cret&code=s3cret0123456789abcdef" },
    { config: { user: "me", pass: "s3cret" }, options: { key: "s3cret", passphrase: "s3cret" } },
    { request: { query: "login", variables: { pin: "s3cret" } }, dsn: "Server=a;Password=s3cret" },
    { SECRET_KEY_BASE: "s3cret", GITHUB_TOKEN_CI: "s3cret", apiKeyLive: "s3cret" },
    { link: "/a?user[password]=s3cret&amp;token=s3cret&to=%2Fb%3Fauthkey%3Ds3cret" },
    { shortMessage: "Command failed: mysql -ps3cret", commandLine: "mysql -ps3cret" },
    {
      request: Object.assign(new EventTarget(), { _requestOptions: { ca: "s3cret" }, x: "s3cret" }),
    },
    { cmd: "mongodump -p s3cret", stderr: Buffer.from("docker login -p s3cret") },
    { token: "s3cret", secret: "s3cret", errors: { password: { value: "s3cret" } } },
    { response: { header: { "set-cookie": "s3cret" } }, requestHeaders: { vendor: "s3cret" } },
    { cmd: "mysql -ps3cret", spawnargs: ["s3cret"], _password: "s3cret" },
  ])("holds no credential of %o", async (fields) => {
    const cause = Object.assign(new Error("status 502"), fields);
    const { stored } = await replayOf(new Error("not notified", { cause }));
    expect(stored).toContain("status 502");
    expect(stored).not.toContain("s3cret");
  });

  it("keeps what a handler decides by", async () => {
    const kept = {
      _tag: "Quota",
      maxTokens: 5,
      response: { data: { why: "declined - no funds" } },
    };
    const headers = new Headers({ "retry-after": "7", "x-ratelimit-reset-tokens": "6s" });
    const { copy } = await replayOf({ ...kept, headers, config: { url: "/a" } });
    expect([copy._tag, copy.maxTokens, copy.response]).toEqual(Object.values(kept));
    expect([copy.headers.get("Retry-After"), [...copy.headers]]).toEqual(["7", [...headers]]);
    expect(copy.config.url).toBe("/a");
  });

  it.each<object>([
    { authorizationId: "auth_17", authorizationUrl: "https://bank.example/3ds?step=2" },
    { tokenType: "card", secretName: "db", credentialId: "c1", headerName: "Price" },
    { tokenizer: "cl100k", secretary: "Ada", cookieConsent: "denied", passwordPolicy: "long" },
    { url: "https://a.example/orders?page=7&code=DE&pageToken=abc", nextPageToken: "abc" },
    { options: ["card", "invoice"], request: { orderId: "o1" }, config: { plan: "pro" } },
    { response: { _data: { reason: "limit" }, _links: { next: "/a?page=2" } } },
    { url: "/a?sort_key=name&idempotency_key=7", [`token_${"1".repeat(60)}_id`]: "t1" },
    { filter: "is:open -label:bug", hint: "run again with --force" },
    { header: "Amount", headers: ["Name", "Amount"], key: "reports/17.csv", code: "badColumn" },
    { token: "}", expectedToken: "line12", tokens: [{ type: "name", value: "total" }] },
    { secret: "db-password", authorization: "pending", cookie: "denied", pass: "gold" },
    { errors: { password: ["zu kurz"] }, data: { password: "must have 12 characters" } },
    { detail: "Key (email)=(ada@example.com) already exists.", constraint: "users_email_key" },
    { command: "git push --force", shortMessage: "Command failed: git push --force" },
    { config: { method: "post", url: "/v1/orders/17", headers: { Accept: "text/csv" } } },
    { Key: "a/b1234567.csv", $metadata: { httpStatusCode: 404 }, $fault: "client" },
    { amount: 2n ** 70n },
  ])("keeps the ordinary fields of %o", async (fields) => {
    const { copy } = await replayOf(Object.assign(new Error("no"), fields));
    expect({ ...copy }).toEqual(fields);
  });

  it.each<object>([
    { password: "hunter", smtpPass: "hunter", apiKey: "hunter" },
    { config: { auth: { username: "ada", password: "hunter" }, headers: { Cookie: "hunter" } } },
    { config: { url: "/login", data: "pin=hunter" }, options: { token: "hunter" } },
  ])("holds no credential that is a plain word in %o", async (fields) => {
    const { stored } = await replayOf(Object.assign(new Error("no"), fields));
    expect(stored).not.toContain("hunter");
  });

  it.each<object>([
    { cmd: "az login -p Pw483920x" },
    { auth: { pass: "x-483920" }, token: "483920", otp: 483_920 },
    { config: { url: "/login", data: { pin: 483_920 } } },
  ])("holds no option, code or number that is a credential in %o", async (fields) => {
    const { stored } = await replayOf(Object.assign(new Error("no"), fields));
    expect(stored).not.toContain("483920");
  });

  it.each([Object.fromEntries, (entries: never) => new Map(entries)])(
    "reports the read of a collection that was cut",
    (collect) => {
      const entries = Array.from({ length: 12_000 }, (_, i) => [`id${i}`, "x".repeat(30)]);
      const error = Object.assign(new Error("no"), { failed: collect(entries as never) });
      const [classes, flaws] = [errorClasses({}), [] as string[]];
      const onFlaw = ({ text }: { text: string }) => void flaws.push(text);
      const copy = decodeError(copyError(error, classes), { classes, onFlaw, holder: {} });
      expect([Object(copy).failed, flaws]).toEqual([
        expect.anything(),
        [expect.stringContaining("omits failed")],
      ]);
    },
  );

  it("keeps the values of Temporal", async () => {
    const at = Temporal.ZonedDateTime.from("2027-03-01T12:00[Europe/Berlin]");
    const wait = Temporal.Duration.from({ milliseconds: 1_500 });
    const { copy } = await replayOf(Object.assign(new Error("no"), { at, retry: { wait } }));
    expect([copy.at.equals(at), copy.retry.wait.milliseconds]).toEqual([true, 1_500]);
  });

  it("keeps the headers of a response of Node.js", async () => {
    const response = new IncomingMessage(new Socket());
    response.headers = { "retry-after": "7", "set-cookie": ["s3cret"] };
    const { copy, stored } = await replayOf(Object.assign(new Error("no"), { response }));
    expect([copy.response.headers["retry-after"], stored.includes("s3cret")]).toEqual(["7", false]);
  });

  it("holds no credential of a URL in its message", async () => {
    const url = (secret: string) => `https://me:${secret}@a.example/pay?page=2&api_key=${secret}`;
    const { copy, stored } = await replayOf(new Error(`status 502: POST ${url("s3cret")}`));
    expect(stored).not.toContain("s3cret");
    expect(copy.message).toBe(`status 502: POST ${url("[omitted]")}`);
  });

  it("keeps the class of a listed cause", async () => {
    class DatabaseError extends Error {}
    const error = new Error("the query failed", { cause: new DatabaseError() });
    expect((await replayOf(error, [DatabaseError])).copy.cause).toBeInstanceOf(DatabaseError);
  });

  it("of an unlisted class keeps its name, fields and getters", async () => {
    class Declined extends TypeError {
      #code = 51;
      get isSoft() {
        return this.#code === 51;
      }
    }
    const { copy } = await replayOf(Object.assign(new Declined("no"), { card: "visa" }));
    expect(copy).toBeInstanceOf(TypeError);
    expect([copy.constructor.name, copy.card, copy.isSoft]).toEqual(["Declined", "visa", true]);
  });

  it("gets a class that was listed afterwards, and outlasts one that was renamed", async () => {
    const [Old, New] = [class E extends Error {}, class T extends Error {}];
    expect((await replayOf(new Old("no"), [], [Old])).copy).toBeInstanceOf(Old);
    expect((await replayOf(new Old("no"), [Old], [New])).copy.message).toBe("no");
  });

  it("that is too large keeps the start of its message", async () => {
    const { copy } = await replayOf(new Error("x".repeat(300_000)));
    expect(copy.message).toMatch(/xxx/);
  });

  it.each<[string, unknown]>([
    ["string", "x".repeat(2_000_000)],
    ["buffer", Buffer.alloc(2_000_000)],
    ["list", Array.from({ length: 50_000 }, (_, id) => ({ id }))],
    ["object", Object.fromEntries(Array.from({ length: 50_000 }, (_, id) => [`k${id}`, id]))],
    ["graph", Array.from({ length: 30 }).reduce((inner) => Array(50).fill(inner), "x")],
  ])("with a huge %s keeps its class and its other fields", async (_, body) => {
    const rest = { code: "E1", retry: { after: { seconds: 7 } } };
    const { copy } = await replayOf(Object.assign(new RangeError("no"), { body }, rest));
    expect(copy).toBeInstanceOf(RangeError);
    expect(copy).toMatchObject(rest);
  });
});

it.each(["in a step", "after a wait"])(
  "a caught error outlasts many refusals %s",
  async (where) => {
    const [card, mail] = [failing(1), failing(8, refusal())];
    const { run, warnings } = schedulerOf(async ({ step, receive }) => {
      const paidBy = await step("card", card).catch(() => step("invoice", () => "invoice"));
      await (where === "in a step" ? step("mail", mail) : receive("go", DAY).then(mail));
      return paidBy;
    });
    expect([(await run()).result, warnings()]).toEqual(["invoice", []]);
  },
);

it("a handler that reads a field which was cut goes on", async () => {
  const call = failing(1, Object.assign(new Error("no"), { body: `<h1>${"x".repeat(300_000)}` }));
  const { run } = schedulerOf(async ({ step, receive }) => {
    const start = await step("call", call).catch((error) => error.body.slice(0, 4));
    await receive("go", DAY);
    return step("tell", () => start);
  });
  expect((await run()).result).toBe("<h1>");
});
