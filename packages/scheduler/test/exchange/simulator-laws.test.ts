import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { backlogs } from "../../simulator/backlogs.ts";
import { type OpenDatabase, sqlite } from "../../simulator/databases.ts";
import { brokenLaws } from "../../simulator/laws.ts";
import { compileLibrary } from "../../simulator/process.ts";
import { LONG_BACKOFF, type Scenario, START, type Step } from "../../simulator/scenario.ts";
import { simulate } from "../../simulator/simulate.ts";
import type { EnqueuedJob, FlowLimits } from "../../src/index.ts";
import type { ExchangeRequest } from "../../src/stores/exchange.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { intercept } from "../support/intercept.ts";
import { databaseOf } from "../support/internal-stores.ts";

const program = await compileLibrary();

function enqueue(afterMs: number, length: number, fieldsOf: (index: number) => object): Step {
  const input = { calls: [{ ms: 500 }] };
  const jobs = Array.from({ length }, (_, i) => ({ work: "a", input, ...fieldsOf(i) }));
  return { afterMs, machine: 0, action: { kind: "call", method: "enqueueMany", args: [jobs, {}] } };
}

/** Two machines, each with one handler of a shared queue. */
const shared = (q: FlowLimits, ...steps: Step[]): Scenario => ({
  seed: 1,
  machines: 2,
  handlers: [["a"], ["b"]],
  release: { work: { a: { queue: "q" }, b: { queue: "q" } }, queues: { q }, concurrency: 3 },
  steps,
});

/** An urgent Job for the idle machine arrives during a backlog of the other. */
const contest = (limits: FlowLimits): Scenario =>
  shared(
    limits,
    enqueue(0, 60, () => ({})),
    enqueue(700, 1, () => ({ work: "b", priority: 1 })),
  );

/** SQLite, with a function that sees and can replace each exchange request. */
const intercepted =
  (
    edit: (request: ExchangeRequest, store: InternalStore) => Promise<ExchangeRequest>,
  ): OpenDatabase =>
  (...values) => {
    const database = sqlite(...values);
    async function connect(): Promise<InternalStore> {
      const store = await database.connect();
      const exchange = (request: ExchangeRequest) => edit(request, store).then(store.exchange);
      return intercept(store, { exchange });
    }
    return { ...database, connect };
  };

async function lawsBrokenBy(scenario: Scenario, open?: OpenDatabase): Promise<readonly string[]> {
  return brokenLaws(await simulate(program, scenario, open));
}

it.each(["group", "priority"] as const)(
  "a backlog can have hundreds of values of %s",
  async (field) => {
    const scenarios = await fc.sample<Scenario>(backlogs, {
      seed: 1,
      numRuns: 30,
      plugins: [fc.unbiased()],
    });
    const counts = scenarios.map(({ steps }) => {
      const jobs = steps.flatMap(({ action }) => (action.kind === "call" ? action.args[0] : []));
      return new Set((jobs as EnqueuedJob[]).map((job) => job[field])).size;
    });
    expect(Math.max(...counts)).toBeGreaterThan(200);
  },
);

describe("simulated workers keep the laws", () => {
  it("when they compete for a global limit", async () => {
    expect(await lawsBrokenBy(contest({ concurrency: { global: 2 } }))).toEqual([]);
  });

  it("while Jobs wait for debounce keys in other groups", async () => {
    const debounced = (prefix: string) => (i: number) => ({
      group: `${prefix}${i}`,
      debounce: { key: `k${i}`, seconds: 0 },
      input: { calls: [{ end: "throw" }] },
      backoffLimit: 1,
      backoff: LONG_BACKOFF,
    });
    const steps = [enqueue(0, 3, debounced("g")), enqueue(2_000, 3, debounced("h"))];
    expect(await lawsBrokenBy(shared({}, ...steps))).toEqual([]);
  });

  it("when they reserve short Jobs", async () => {
    let ahead = 0;
    const watched = intercepted(async (request) => {
      ahead += request.ahead;
      return request;
    });
    const step = enqueue(0, 120, (i) => ({ group: `g${i}`, input: { calls: [{ ms: 0 }] } }));
    expect(await lawsBrokenBy(shared({}, step), watched)).toEqual([]);
    expect(ahead).toBeGreaterThan(0);
  });
});

describe("a defective store breaks the law", () => {
  /** For 20 s, the second machine's claims look for the Jobs of a handler that has none. */
  const blind = intercepted(async (request, { now }) => {
    if (now() > START + 20_000 || !request.queues[0]?.works?.includes("b")) return request;
    return { ...request, queues: request.queues.map((queue) => ({ ...queue, works: ["c"] })) };
  });

  it("progress if a worker misses its Job", async () => {
    const step = enqueue(0, 1, () => ({ work: "b" }));
    expect(await lawsBrokenBy(shared({ ordered: true }, step), blind)).toEqual(["progress"]);
  });

  it("overtaking if another worker fills the queue meanwhile", async () => {
    const scenario = contest({ concurrency: { global: 2 } });
    expect(await lawsBrokenBy(scenario, blind)).toContain("overtaking");
  });

  it("quiet if each claim writes a row", async () => {
    const noisy = intercepted(async (request, store) => {
      const database = databaseOf(store);
      await database?.exec("update mesh_handlers set work = work", []);
      return request;
    });
    expect(await lawsBrokenBy(shared({}), noisy)).toEqual(["quiet"]);
  });
});
