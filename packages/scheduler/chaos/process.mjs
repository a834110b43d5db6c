// One process of the chaos test: runs schedules and Jobs, and operators who do this and that, until
// it is killed or told to stop. What its handlers do goes to the journal before it counts.
import { appendFileSync } from "node:fs";
import { createScheduler } from "../dist/index.js";
import { enqueueRound, flowHandlers } from "./flow-load.ts";
import { chance } from "./random.mjs";
import { openStore, turnReadOnly } from "./store.mjs";
import { newTree, treeHandlers } from "./trees.mjs";
import "../../config/use-sources.ts";

const { creditHandler } = await import("./balance.ts");
const { place, journal, seed, leaseSeconds, operators = 2 } = JSON.parse(process.argv[2]);
const random = chance(seed);
const note = (entry) =>
  appendFileSync(journal, `${JSON.stringify({ ...entry, pid: process.pid })}\n`);

const pause = (ms, signal) =>
  new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, ms);
    signal?.addEventListener("abort", () => {
      clearTimeout(timer);
      reject(signal.reason);
    });
  });

/** Most runs are short; some fail, some take long, and some do not hear that they are to stop. */
async function work({ runId, signal }) {
  note({ type: "start", run: runId });
  try {
    if (random.happens(0.05)) await pause(300);
    else await pause(random.happens(0.1) ? 400 : random.below(20), signal);
    if (random.happens(0.2)) throw new Error("this attempt fails by chance");
  } finally {
    note({ type: "end", run: runId });
  }
}

/** Whether the database is away, which is a part of the chaos. */
const isAway = (code) =>
  place.kind === "postgres" &&
  ["unreachable", "locked", "poolExhausted", "notWritable"].includes(code);

const store = await openStore(place);
const schedulerOf = (handlers) =>
  createScheduler({
    store,
    leaseSeconds,
    graceSeconds: 5,
    work: handlers,
    onEvent({ type, jobId, message, code }) {
      if (type === "job.succeeded") note({ type: "succeeded", run: jobId });
      if (type === "run.created") note({ type: "created", run: jobId });
      const isFault = type === "store.unreachable" && !isAway(code);
      if (type === "schedule.problem" || isFault) note({ type, message });
    },
  });
const { burst, ...limited } = flowHandlers({ random, note });
const scheduler = schedulerOf({
  work,
  ...limited,
  ...treeHandlers({ random, note, send: (...args) => scheduler.send(...args) }),
  ...(await creditHandler(place, store, { random, note })),
});
// A worker prefetches only while no slow handler has a backlog.
const prefetching = schedulerOf({ burst });

const POLICIES = ["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"];
const STRICT = ["Skip", "Queue", "Supersede"];

/** The first part of a schedule's name says which laws it keeps, whatever is edited later. */
function scheduleOf(name) {
  const kind = name.split("-")[0];
  const isStrict = STRICT.some((policy) => policy.toLowerCase() === kind);
  return {
    name,
    schedule: "* * * * *",
    timezone: random.pick(["UTC", "UTC", "UTC", "Europe/Belgrade"]),
    concurrencyPolicy: isStrict
      ? random.pick(STRICT)
      : POLICIES.find((policy) => policy.toLowerCase() === kind),
    missed: random.happens(0.2) ? "Latest" : "All",
    // Forbid starts all that one decision finds due.
    missedScheduleLimit: kind === "forbid" ? 1 : random.between(1, 8),
    jobTemplate: {
      work: "work",
      backoffLimit: random.below(4),
      ...(random.happens(0.3) ? { ttlSecondsAfterFinished: 1 } : {}),
    },
  };
}

let created = 0;

/** A schedule that is some time behind, so that there is always something due. */
async function create() {
  created += 1;
  const name = `${random.pick(POLICIES).toLowerCase()}-${seed}-${created}`;
  const behindMs = random.between(2, 40) * 60_000;
  const past = { ...store, now: () => store.now() - behindMs };
  const own = createScheduler({ store: past, work: { work } });
  await own.apply(scheduleOf(name)).finally(() => own.stop());
}

const anySchedule = async () =>
  random.pick(await scheduler.schedules({ limit: 1_000 }))?.name ?? "allow-0-0";
const anyRun = async () =>
  random.pick((await scheduler.runs({ outcome: "create", limit: 50 })).map(({ jobId }) => jobId)) ??
  "none";

const OPERATIONS = {
  create,
  edit: async () => scheduler.apply(scheduleOf(await anySchedule())),
  suspend: async () => scheduler.suspend(await anySchedule()),
  resume: async () => scheduler.resume(await anySchedule(), { catchUp: random.happens(0.7) }),
  trigger: async () => scheduler.trigger(await anySchedule()),
  rerun: async () => scheduler.rerun(await anyRun()),
  async backfill() {
    const to = Date.now() - random.below(40) * 60_000;
    await scheduler.backfill(await anySchedule(), { from: to - 3 * 60_000, to });
  },
  async cancel() {
    await scheduler.cancel(await anyRun());
  },
  enqueue: () => scheduler.enqueue({ work: "work", id: `own-${random.below(200)}` }),
  remove: async () => random.happens(0.1) && scheduler.remove(await anySchedule()),
};
const OFTEN = [...Object.keys(OPERATIONS), "create", "create", "resume", "resume", "trigger"];

let isCalm = false;
async function operate() {
  for (let operation = "create"; !isCalm; operation = random.pick(OFTEN)) {
    try {
      await OPERATIONS[operation]();
    } catch (error) {
      // Two operators may choose the same, and one of them comes too late.
      const isLate = error.code === "notFound";
      if (!isLate && !isAway(error.code))
        note({ type: "refused", operation, message: error.stack });
    }
    await pause(random.below(60));
  }
}

let producing = Promise.resolve();
async function produce() {
  while (!isCalm) {
    const round = scheduler
      .enqueueMany(newTree())
      .then(() => enqueueRound(scheduler, { random, note }));
    await round.catch(({ code, stack }) => {
      if (!isAway(code)) note({ type: "refused", operation: "enqueueRound", message: stack });
    });
    await pause(random.between(1_000, 3_000));
  }
}

process.on("message", async (message) => {
  if (message === "read-only") return turnReadOnly();
  isCalm = true;
  if (message !== "stop") return producing.then(() => process.send("calm"));
  await Promise.all([scheduler.stop(), prefetching.stop()]);
  process.exit(0);
});
process.on("disconnect", () => process.exit(1));
/** The database may be away just then; a service would be started anew. */
const start = () =>
  Promise.all([scheduler.start({ concurrency: 30 }), prefetching.start()]).catch(async (error) => {
    if (!isAway(error.code)) throw error;
    await pause(100);
    await start();
  });
await start();
process.send("started");
for (let i = 0; i < operators; i += 1) void operate();
if (operators > 0) producing = produce();
