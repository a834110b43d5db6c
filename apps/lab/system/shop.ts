import type { CronJob } from "@mesh/scheduler";
import {
  type Ending,
  openPast,
  type Work,
} from "../../../packages/scheduler/test/support/history.ts";

// The service behind the dashboard tests: a night in which something went wrong.

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** Thursday morning, 09:04 in Belgrade. */
export const MORNING = Date.parse("2026-12-17T08:04:00Z");
const midnight = Date.parse("2026-12-16T23:00:00Z");
const OUTAGE = { from: midnight - 85 * MINUTE, to: midnight + 55 * MINUTE };

const zone = { timezone: "Europe/Belgrade" };

export const SCHEDULES: readonly CronJob[] = [
  {
    name: "invoices",
    schedule: "0 3 * * *",
    ...zone,
    concurrencyPolicy: "Skip",
    jobTemplate: {
      work: "invoices",
      input: { month: "2026-12" },
      backoffLimit: 2,
      backoff: { kind: "Exponential", delaySeconds: 10, factor: 3 },
    },
  },
  {
    name: "nightly-backup",
    schedule: "30 2 * * *",
    ...zone,
    concurrencyPolicy: "Queue",
    jobTemplate: { work: "backup", backoffLimit: 0 },
  },
  {
    name: "sync-media",
    schedule: "*/10 * * * *",
    concurrencyPolicy: "Skip",
    missed: "None",
    jobTemplate: { work: "sync", backoffLimit: 0 },
  },
  {
    name: "rates",
    schedule: "5 * * * *",
    ...zone,
    jobTemplate: { work: "rates", backoffLimit: 1 },
  },
  {
    name: "reindex",
    schedule: "30 8 * * *",
    ...zone,
    concurrencyPolicy: "Supersede",
    jobTemplate: { work: "reindex", backoffLimit: 0 },
  },
  {
    name: "digest",
    schedule: "0 7 * * 1",
    ...zone,
    suspended: true,
    jobTemplate: { work: "digest" },
  },
];

const REFUSED = `Error: connect ECONNREFUSED 10.0.0.7:5432
    at TCPConnectWrap.afterConnect [as oncomplete] (node:net:1611:16)
    at async invoices (/srv/shop/work/invoices.js:14:18)`;

/** The same each time, and not the same for each run. */
const between = (at: number, least: number, most: number): number =>
  least + ((Math.floor(at / 1_000) * 7919) % (most - least));

const works: Readonly<Record<string, Work>> = {
  invoices: (at): Ending =>
    at < midnight
      ? { ms: between(at, 3 * MINUTE, 5 * MINUTE) }
      : { ms: between(at, 2_000, 9_000), fault: REFUSED },
  backup: (at) => ({ ms: between(at, 55 * MINUTE, 70 * MINUTE) }),
  // Three times it took so long that the next one was skipped.
  sync: (at) => ({
    ms: [-190, 120, 480].includes((at - midnight) / MINUTE)
      ? 14 * MINUTE
      : between(at, 20_000, 90_000),
  }),
  rates: (at) => ({ ms: between(at, 800, 2_500) }),
  // Today's still runs.
  reindex: (at) => ({ ms: at > midnight ? 2 * HOUR : between(at, 30 * MINUTE, 45 * MINUTE) }),
};

/** What the service does once it runs. Everything succeeds, and `reindex` goes on. */
export const shopWork = {
  invoices: () => undefined,
  backup: () => undefined,
  sync: () => undefined,
  rates: () => undefined,
  digest: () => undefined,
  reindex: ({ signal }: { readonly signal: AbortSignal }) =>
    new Promise<void>((done) => signal.addEventListener("abort", () => done())),
};

/** Writes what happened in the last days into a SQLite file. */
export async function writeShop(file: string): Promise<void> {
  const past = await openPast(file, midnight - 9 * DAY, works);
  // What runs often is new: each run takes its time to write.
  const isOften = ({ name }: CronJob): boolean => name === "sync-media";
  for (const schedule of SCHEDULES) if (!isOften(schedule)) await past.apply(schedule);
  await past.live(midnight - DAY);
  for (const schedule of SCHEDULES) if (isOften(schedule)) await past.apply(schedule);
  await past.live(OUTAGE.from);
  past.sleep(OUTAGE.to);
  await past.live(MORNING);
  await past.end();
}
