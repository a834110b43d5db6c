// Records the requests of a Job, and then runs one Job for each request and each kind of outage.

import { isDeepStrictEqual } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, defineWork } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { listenerOf } from "../src/stores/postgres/listener.ts";
import { waitUntil } from "../test/support/time.ts";
import { type Fault, type Refusal, startHostedProxy, type WireError } from "./hosted-proxy.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const FATAL: WireError = ["FATAL", "XX000", "the pooler has lost its database"];

/** `refusal` also closes all other connections, and fails the next attempts to connect. */
type Outage = Fault & { readonly refusal?: Refusal };

const OUTAGES: Readonly<Record<string, Outage>> = {
  "a refusal of connections": { refusal: FATAL },
  "a DNS failure": { refusal: "EAI_AGAIN" },
  "a hang-up before it has run": { error: FATAL },
  "a hang-up after it has run": { error: FATAL, hasRun: true },
  "a reset after it has run": { hasRun: true },
};

/** Enough that the first retry of a call is refused, beside those of the worker and listener. */
const REFUSALS = 4;
/** Jobs mostly wait for their retries, so several run at once, each in its own schema. */
const LANES = 14;

/** The `nth` request with this text since the Job was enqueued. */
interface Request {
  readonly text: string;
  readonly nth: number;
}

const EXPECTED = {
  result: [1, 2],
  runs: ["charge", "mail", "pack 1", "pack 2", "ship"],
  jobs: ["mail succeeded", "order succeeded", "pack succeeded", "pack succeeded"],
  failures: [],
};

async function startLane() {
  const proxy = await startHostedProxy();
  const { schema, admin, newPool } = postgresFixture();
  let runs: string[] = [];
  let failures: string[] = [];
  const pack = defineWork({
    handler({ input }: { input: number }) {
      runs.push(`pack ${input}`);
      return input;
    },
  });
  const order = defineWork({
    async handler({ step, children, enqueue }) {
      await step("charge", () => runs.push("charge"));
      const parcels = await children("parcels", [
        { work: pack, input: 1 },
        { work: pack, input: 2 },
      ]);
      await step("notify", () => enqueue({ work: "mail" }));
      await step("ship", () => runs.push("ship"));
      return parcels.map(({ result }) => result);
    },
  });
  const pool = newPool(proxy.config);
  const worker = createScheduler({
    store: postgresStore(pool, { schema }),
    work: { order, pack, mail: () => void runs.push("mail") },
    // A Job whose claim has lost its response waits for the end of its lease.
    leaseSeconds: 8,
    onEvent({ type, message }) {
      if (type === "job.failed") failures.push(message);
    },
  });
  const client = createScheduler({ store: postgresStore(admin, { schema }) });
  onTestFinished(
    async () => void (await Promise.all([worker.stop({ drainSeconds: 0 }), client.stop()])),
  );
  await worker.start();
  const jobs = async (): Promise<string[]> => {
    const text = `select work || ' ' || status as job from ${schema}.jobs order by 1`;
    return (await admin.query(text)).rows.map(({ job }) => job);
  };
  /** Runs one Job, and lets `decide` choose an outage at each request. */
  return async (decide: (request: Request) => Outage | undefined) => {
    await waitUntil(() => !proxy.isRefusing() && listenerOf(pool).isListening?.(`${schema}_news`));
    await admin.query(`delete from ${schema}.jobs`);
    [runs, failures] = [[], []];
    const counts = new Map<string, number>();
    proxy.intercept((sql) => {
      const text = sql.replaceAll(schema, "mesh");
      const nth = (counts.get(text) ?? 0) + 1;
      counts.set(text, nth);
      const outage = decide({ text, nth });
      if (outage?.refusal) proxy.refuse(outage.refusal, REFUSALS);
      return outage;
    });
    const { id } = await client.enqueue({ work: "order" });
    await waitUntil(async () => (await jobs()).every((job) => /succeeded|failed|cancel/.test(job)));
    proxy.intercept(() => undefined);
    return {
      result: (await client.job(id))?.result,
      runs: runs.sort(),
      jobs: await jobs(),
      failures,
    };
  };
}

type Lane = Awaited<ReturnType<typeof startLane>>;

/** The requests of an undisturbed Job. Those that only some runs have are background work. */
async function commonRequests(lanes: readonly Lane[]): Promise<Request[]> {
  const [first = [], ...others] = await Promise.all(
    lanes.map(async (runJob) => {
      const requests: Request[] = [];
      // The first Job overlaps with the start of the worker.
      await runJob(() => undefined);
      expect(await runJob((request) => void requests.push(request))).toEqual(EXPECTED);
      return requests;
    }),
  );
  return first.filter((request) =>
    others.every((requests) => requests.some((other) => isDeepStrictEqual(other, request))),
  );
}

it("a Job does all its work once, whichever of its statements meets an outage", async () => {
  const lanes = await Promise.all(Array.from({ length: LANES }, startLane));
  const requests = await commonRequests(lanes.slice(0, 3));
  const pending = Object.keys(OUTAGES).flatMap((kind) => requests.map((at) => ({ kind, at })));
  const cuts: typeof pending = [];
  const wrong: unknown[] = [];
  await Promise.all(
    lanes.map(async (runJob) => {
      for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
        const cut = next;
        const outcome = await runJob((request) => {
          if (!isDeepStrictEqual(request, cut.at)) return undefined;
          cuts.push(cut);
          return OUTAGES[cut.kind];
        });
        if (!isDeepStrictEqual(outcome, EXPECTED)) wrong.push({ ...cut, outcome });
      }
    }),
  );
  expect(wrong).toEqual([]);
  // Each kind has met the writes of three steps, the children and the enqueue.
  const writes = cuts.filter(({ at }) =>
    /^insert into mesh\.job|^update mesh\.jobs set has_waits|mesh\.enqueue/.test(at.text),
  );
  expect(writes.length).toBeGreaterThanOrEqual(6 * Object.keys(OUTAGES).length);
});
