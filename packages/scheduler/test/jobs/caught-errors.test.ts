import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { describe, expect, it } from "vitest";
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
  const warnings: string[] = [];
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
      onEvent: ({ code, message }) => void (code === "errorNotReplayed" && warnings.push(message)),
    });
  };
  const first = start(before);
  await first.enqueue({ work: "a", id: "x" });
  await first.runDue();
  const [job] = await store.loadJobs([{ namespace: "default", id: "x" }]);
  const stored = JSON.stringify(job && (await store.jobData.read(job, "step")));
  await first.send("x", "go", null);
  await start(after).runDue();
  return { copy, stored, warnings };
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
    { cmd: "mysql -ps3cret", spawnargs: ["s3cret"], _password: "s3cret" },
  ])("holds no credential of %o", async (fields) => {
    const cause = Object.assign(new Error("status 502"), fields);
    const { stored } = await replayOf(new Error("not notified", { cause }));
    expect(stored).toContain("status 502");
    expect(stored).not.toContain("s3cret");
  });

  it("keeps what a handler decides by, and warns when an omitted field is read", async () => {
    const kept = {
      _tag: "Quota",
      maxTokens: 5,
      response: { data: { why: "declined - no funds" } },
    };
    const headers = new Headers({ "retry-after": "7", "x-ratelimit-reset-tokens": "6s" });
    const { copy, warnings } = await replayOf({ ...kept, headers, config: { url: "/a" } });
    expect([copy._tag, copy.maxTokens, copy.response]).toEqual(Object.values(kept));
    expect([copy.headers.get("Retry-After"), [...copy.headers], warnings]).toEqual([
      "7",
      [...headers],
      [],
    ]);
    expect([copy.config.url, warnings]).toEqual([
      "[omitted]",
      [expect.stringContaining("omits url")],
    ]);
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
  ])("keeps the ordinary fields of %o", async (fields) => {
    const { copy, warnings } = await replayOf(Object.assign(new Error("no"), fields));
    expect([{ ...copy }, warnings]).toEqual([fields, []]);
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

  class Reply {
    status = 429;
    header() {}
  }
  it.each<[string, object, (copy: never) => unknown]>([
    ["omits password", { password: ["is too short"] }, (copy) => Object(copy).password],
    [
      "omits x-page-token",
      { headers: new Headers({ "x-page-token": "2" }) },
      (copy) => Object(copy).headers.get("x-page-token"),
    ],
    ["method header of Reply", { reply: new Reply() }, (copy) => Object(copy).reply.header],
  ])("warns only once it is read: %s", async (warning, fields, read) => {
    const { copy, warnings } = await replayOf(Object.assign(new Error("no"), fields));
    expect(warnings).toEqual([]);
    read(copy as never);
    expect(warnings).toEqual([expect.stringContaining(warning)]);
  });

  it("keeps the class of a listed cause, and names an unlisted one", async () => {
    class DatabaseError extends Error {}
    const error = new Error("the query failed", { cause: new DatabaseError() });
    const listed = await replayOf(error, [DatabaseError]);
    expect([listed.copy.cause instanceof DatabaseError, listed.warnings]).toEqual([true, []]);
    expect((await replayOf(error)).warnings).toEqual([expect.stringContaining("[DatabaseError]")]);
  });

  it("whose class was renamed lets its step run again, with a warning", async () => {
    const [Old, New] = [class E extends Error {}, class T extends Error {}];
    const { copy, warnings } = await replayOf(new Old(), [Old], [New]);
    expect([copy, warnings]).toEqual(["done", [expect.stringContaining("renamed")]]);
  });
});

describe("a caught step that runs again is reported", () => {
  class Declined extends Error {}
  it.each([
    ["a retry", new Error("declined"), new Error("down"), "caughtStepRepeated"],
    ["a retry, with an unlisted class", new Declined(), new Error("down"), "caughtStepRepeated"],
    ["a rate limit, with an unlisted class", new Declined(), refusal(), "errorNotReplayed"],
  ])("after %s", async (_, caught, uncaught, code) => {
    const [card, survey] = [failing(1, caught), failing(1, uncaught)];
    const handler = async ({ step }: HandlerContext) => {
      await step("card", card).catch(() => step("invoice", () => {}));
      await step("survey", survey);
    };
    const { run, warnings } = schedulerOf(handler, { defaults: { backoffLimit: 1 } });
    expect([(await run()).status, warnings()]).toEqual(["succeeded", [code]]);
  });
});

it("a refused step that runs again after an undo is reported", async () => {
  const ship = failing(1, refusal());
  const { run, warnings } = schedulerOf(({ step }) =>
    step("ship", ship).catch((error) => step("refund", () => {}).then(() => Promise.reject(error))),
  );
  expect([(await run()).result, warnings()]).toEqual(["done", ["caughtStepRepeated"]]);
});

it("the retry of a step whose error was not caught is not reported", async () => {
  const card = failing(1);
  const handler = ({ step }: HandlerContext) =>
    Promise.all([step("card", card), step("a", () => {}).then(() => step("b", () => {}))]);
  const { run, warnings } = schedulerOf(handler, { defaults: { backoffLimit: 1 } });
  expect([(await run()).status, warnings()]).toEqual(["succeeded", []]);
});

describe("a handler that turns a step's error into a RateLimitError calls that step again", () => {
  type Translate = (context: HandlerContext, error: unknown) => Promise<unknown>;
  const note = ({ step }: HandlerContext) => step("note", () => {});
  it.each<[string, Translate, number, unknown[]]>([
    ["directly", async () => refusal(), 8, ["invoice", 29, []]],
    [
      "after a step, with a cause",
      (context, error) => note(context).then(() => refusal(error)),
      8,
      ["invoice", 29, ["caughtStepRepeated"]],
    ],
    [
      "after a step, without one",
      (context) => note(context).then(() => refusal()),
      1,
      ["invoice", 11, ["errorNotReplayed", "caughtStepRepeated"]],
    ],
  ])("%s", async (_, translate, refusals, expected) => {
    const [card, mail] = [failing(1), failing(refusals)];
    const { test, run, warnings } = schedulerOf(async (context) => {
      const { step } = context;
      const paidBy = await step("card", card).catch(() => step("invoice", () => "invoice"));
      await step("mail", mail).catch(async (error) =>
        Promise.reject(await translate(context, error)),
      );
      return paidBy;
    });
    expect([(await run()).result, test.now.getTime() / 60_000, warnings()]).toEqual(expected);
  });
});

describe("a handler that collects failures and then throws a RateLimitError", () => {
  const http = (status: number, message = "failed") =>
    Object.assign(new Error(message), { status });
  const axios = (status: number) => Object.assign(new Error("failed"), { response: { status } });

  /** Each error is that of one step, which fails until the first pause. Returns what ran again. */
  async function repeatsOf(errors: readonly unknown[]) {
    const repeated: number[] = [];
    const { test, run } = schedulerOf(async ({ step }) => {
      for (const [index, error] of errors.entries()) {
        const send = () =>
          test.now.getTime() > 0 ? repeated.push(index) : error && Promise.reject(error);
        await step("send", send, { key: `${index}` }).catch(() => {});
      }
      if (test.now.getTime() === 0) throw refusal();
    });
    await run();
    return [repeated, test.now.getTime() / 60_000];
  }

  it.each<[string, unknown[], number[]]>([
    ["every 429", [null, http(429, "a"), http(429, "b"), http(429, "c")], [1, 2, 3]],
    ["errors that differ in a number", [1, 2, 3].map((n) => new Error(`wait ${n} s`)), [0, 1, 2]],
    ["no other status", [http(402), http(429), http(429)], [1, 2]],
    ["no other status of a response", [axios(402), axios(429)], [1]],
    ["no other message", [new Error("declined"), new Error("slow down")], [1]],
    ["no failure that a success has followed", [http(429), null, http(429)], [2]],
  ])("repeats %s after one pause", async (_, errors, expected) => {
    expect(await repeatsOf(errors)).toEqual([expected, 1]);
  });

  /** Sends until no step is refused. Item 9 is never found. Returns the number of pauses. */
  async function pausesOf(items: readonly number[], hasCause: boolean) {
    let pauses = 0;
    const { run } = schedulerOf(async ({ step }) => {
      const refused: unknown[] = [];
      for (const item of items) {
        const send = () =>
          (item === 9 || pauses === 0) && Promise.reject(http(item === 9 ? 404 : 429));
        await step("send", send, { key: `${item}` }).catch(
          (error) => error.status === 429 && refused.push(error),
        );
      }
      if (refused.length > 0 && ++pauses < 20) throw refusal(hasCause ? refused[0] : undefined);
    });
    await run();
    return pauses;
  }

  it("repeats the refused steps around the cause after one pause", async () => {
    expect(await pausesOf([1, 2, 3, 4], true)).toBe(1);
  });

  it("repeats them after five pauses if another error always follows", async () => {
    expect(await pausesOf([1, 2, 9], false)).toBe(5);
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
