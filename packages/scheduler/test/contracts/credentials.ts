// Sends one error along every path of a scheduler, and collects all that the scheduler reveals.

import type { HandlerContext, SchedulerEvent } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { type MakeStore, serviceOn } from "../support/dashboard.ts";

type Service = Awaited<ReturnType<typeof serviceOn>>;

/** Everything that a read-only user gets about the stored Jobs, by route. */
export async function everyResponse({ get, send, connect, clock }: Service, redact?: string[]) {
  const reader = connect({ authorize: () => "read", redact });
  const at = new Date(clock.now).toISOString();
  const { items } = await get("job-list", {}, reader);
  const schedules = await get("schedules", {}, reader);
  const paths = [
    ..."job-list jobs runs schedules attention queues workers metrics".split(" "),
    ...["jobs", "failures", "retries", "overview", "totals"].map((name) => `queue/${name}`),
    ...items.flatMap(({ id }: { id: string }) => [
      `queue/jobs/${id}`,
      `jobs/${id}`,
      `jobs/${id}/why`,
    ]),
    ...schedules.map(({ name }: { name: string }) => `schedules/${name}/why`),
  ];
  const responses: Record<string, string> = {};
  for (const path of paths) {
    const response = await send("GET", path, /^schedules\//.test(path) ? { at } : {}, reader);
    responses[path] = await response.text();
    if (!response.ok) throw new Error(`${path}: ${responses[path]}`);
  }
  const live = (await send("GET", "live", {}, reader)).body?.getReader();
  responses.live = new TextDecoder().decode((await live?.read())?.value);
  await live?.cancel();
  return responses;
}

/** The places whose text has the secret, also in Base64, as a stored `Buffer` would. */
export function placesOf(secret: string, texts: Readonly<Record<string, string>>): string[] {
  const encoded = [0, 1, 2].map((skip) =>
    Buffer.from(secret.slice(skip)).toString("base64").slice(0, -4),
  );
  const spellings = [secret, encodeURIComponent(secret), ...encoded];
  return Object.keys(texts).filter((place) => spellings.some((one) => texts[place]?.includes(one)));
}

/** Reads the stored data as text, by table. */
export type ReadTables = (store: InternalStore) => Promise<Record<string, string>>;

const readRecords: ReadTables = async (store) => {
  const jobs = await store.listJobs({ limit: 100 });
  const entries = await Promise.all(jobs.map((job) => store.jobData.read(job)));
  return { records: JSON.stringify(jobs), entries: JSON.stringify(entries) };
};

/** The Jobs that fail with the error of `call`, each in another way. */
export const FAILING = ["uncaught", "cause", "aggregate", "step", "parent", "tolerant", "hooked"];

/**
 * Runs `call` in each handler. Returns the tables, events and responses as `texts`, the message of
 * each failed Job, the errors that handlers were given, and a function that searches.
 */
export async function spreadError(make: MakeStore, call: () => unknown, read = readRecords) {
  const events: SchedulerEvent[] = [];
  const given: Record<string, unknown> = {};
  const errorOf = async (): Promise<unknown> => {
    try {
      await call();
    } catch (error) {
      return error;
    }
    throw new Error("the call has succeeded");
  };
  const fail = async (): Promise<never> => Promise.reject(await errorOf());
  const caught = async ({ step }: HandlerContext) => {
    // A cause is replayed whatever its class is.
    const wrapped = async () => Promise.reject(new Error("wrapped", { cause: await errorOf() }));
    const { cause } = await step("wrapped", wrapped).catch((error) => error);
    await step("bare", fail).catch(() => {});
    await step("later", () => {}, { delaySeconds: 60 });
    given.replayed = cause;
  };
  const work = {
    uncaught: fail,
    cause: async () => Promise.reject(new Error("outer", { cause: await errorOf() })),
    aggregate: async () => Promise.reject(new AggregateError([await errorOf()], "all failed")),
    step: { handler: ({ step }: HandlerContext) => step("call", fail) },
    caught: { handler: caught },
    parent: { handler: ({ children }: HandlerContext) => children("all", [{ work: "step" }]) },
    tolerant: {
      async handler({ children }: HandlerContext) {
        const [child] = await children("all", [{ work: "uncaught" }], { onFailure: "Continue" });
        given.ofChild = child?.error;
        throw child?.error;
      },
    },
    hooked: {
      handler: fail,
      onFailed({ error }: { error: unknown }) {
        given.onFailed = error;
        throw error;
      },
    },
  };
  const service = await serviceOn(make, { work, onEvent: (event) => void events.push(event) });
  const { scheduler, clock, get } = service;
  await scheduler.enqueueMany([...FAILING, "caught"].map((id) => ({ work: id, id })));
  await scheduler.runDue();
  clock.now += 60_000;
  await scheduler.runDue();
  const { items } = await scheduler.jobs({ status: "failed" });
  const texts = {
    ...(await read(service.store)),
    ...(await everyResponse(service)),
    events: JSON.stringify(events),
    jobs: JSON.stringify(await Promise.all([...FAILING, "caught"].map((id) => scheduler.job(id)))),
  };
  return {
    texts,
    given,
    messages: Object.fromEntries(items.map(({ id, message }) => [id, message])),
    search: async (search: string): Promise<number> =>
      (await scheduler.jobs({ search })).items.length +
      (await get("queue/jobs", { search })).items.length,
  };
}
