import { once } from "node:events";
import { defineWork, type JobContext, type Scheduler } from "@mesh/scheduler";
import { expect, vi } from "vitest";

/** The incident's steady state. Only the schedule `poll-inbox` keeps adding succeeded Jobs. */
export const INCIDENT = {
  queued: 2_601,
  /** `sync-crm` Jobs of the group `acme`, from `sync-2`, behind `sync-0` and `sync-1`. */
  atGroupLimit: 2_400,
  /** `send-email` Jobs. */
  rateLimited: 140,
  /** `deliver-webhook` Jobs, from `webhook-0`. */
  inBackoff: 60,
  /** `charge-card` Jobs, from `charge-0`, with two attempts each. */
  failed: 300,
  errors: [
    { text: "Payment gateway timed out", count: 180 },
    { text: "was declined", count: 90 },
    { text: "Cannot read properties of undefined", count: 30 },
  ],
  /** Has progress, logs and steps. */
  runningId: "export-december",
  /** Waits for the running Job. */
  dependentId: "email-december-export",
  /** Has a result. */
  succeededId: "sync-other-0",
  /** No other Job has this address in its input. */
  customer: { email: "customer-1042@example.com", jobId: "charge-42" },
} as const;

export type IncidentScheduler = Scheduler<ReturnType<typeof incidentWork>>;

type Job = Parameters<IncidentScheduler["enqueueMany"]>[0][number];
type Context = JobContext<Readonly<Record<string, string | number>>>;

const DAY = 86_400_000;
const GROUP_LIMIT = 2;
const EMAILS_PER_HOUR = 50;
const TENANTS = ["globex", "initech", "umbrella"];

export function incidentWork(isRepaired: () => boolean) {
  return {
    "sync-crm": defineWork({
      concurrency: { global: 8, perGroup: GROUP_LIMIT },
      async handler({ input, signal }: Context) {
        if (input.tenant === "acme") await once(signal, "abort");
        return { contacts: 25 };
      },
    }),
    "send-email": defineWork({
      rateLimit: { starts: EMAILS_PER_HOUR, perSeconds: 3_600 },
      handler: ({ input }: Context) => ({ deliveredTo: input.email }),
    }),
    "deliver-webhook": defineWork({
      defaults: { backoffLimit: 5, backoff: { kind: "Constant", delaySeconds: 3_600 } },
      handler({ input }: Context) {
        if (input.event === "order.paid") throw new Error("Endpoint returned HTTP 503");
      },
    }),
    "charge-card": defineWork({
      defaults: { backoffLimit: 1 },
      handler({ input }: Context) {
        if (!isRepaired()) throw chargeError(Number(input.order));
        return { charged: input.cents };
      },
    }),
    "export-report": defineWork({
      concurrency: { perProcess: 4 },
      async handler({ input, step, log, progress, signal }: Context) {
        if (input.month === undefined) return;
        await step("query orders", () => ({ rows: 48_200 }));
        log("Found 48,200 orders");
        await step("convert currencies", () => ({ currencies: ["EUR", "USD"] }));
        log("Converted all amounts to EUR");
        log("Writing part 32 of 50");
        progress({ done: 31, total: 50 });
        await once(signal, "abort");
      },
    }),
  };
}

export function chargeError(order: number): Error {
  if (order % 10 < 6) {
    const cause = new Error("connect ETIMEDOUT 192.0.2.7:443");
    return new Error(`Payment gateway timed out for order ${order}`, { cause });
  }
  if (order % 10 < 9) {
    const cause = new Error("insufficient_funds");
    return new Error(`Card of order ${order} was declined`, { cause });
  }
  return new TypeError("Cannot read properties of undefined (reading 'currency')");
}

/** Enqueues the Jobs of `INCIDENT`, and waits until the worker has done all that it can. */
export async function causeIncident(scheduler: IncidentScheduler, now: number): Promise<void> {
  await enqueueJobs(scheduler);
  await vi.waitFor(
    async () => {
      expect(await scheduler.counts()).toMatchObject({
        "sync-crm": { pending: INCIDENT.atGroupLimit, running: GROUP_LIMIT },
        "send-email": { pending: INCIDENT.rateLimited + 1, running: 0 },
        "deliver-webhook": { pending: INCIDENT.inBackoff, running: 0 },
        "charge-card": { pending: 0, running: 0 },
      });
      expect((await scheduler.whyJob(`webhook-${INCIDENT.inBackoff - 1}`))?.reason).toBe("backoff");
      expect((await scheduler.job(INCIDENT.runningId))?.progress).toBeDefined();
    },
    { timeout: 60_000, interval: 200 },
  );
  await applySchedules(scheduler, now);
}

const email = (customer: number): string => `customer-${customer}@example.com`;
const tenant = (index: number): string => TENANTS[index % TENANTS.length] as string;

export const acmeJobs = (): readonly Job[] =>
  Array.from({ length: INCIDENT.atGroupLimit + GROUP_LIMIT }, (_, index) => ({
    work: "sync-crm",
    id: `sync-${index}`,
    group: "acme",
    input: { tenant: "acme", email: email(5_000 + index) },
  }));

export const chargeJobs = (): readonly Job[] =>
  Array.from({ length: INCIDENT.failed }, (_, index) => ({
    work: "charge-card",
    id: `charge-${index}`,
    group: tenant(index),
    input: { email: email(1_000 + index), order: 70_000 + index, cents: 990 + 35 * index },
  }));

async function enqueueJobs(scheduler: IncidentScheduler): Promise<void> {
  const enqueue = (length: number, jobOf: (index: number) => Job) =>
    scheduler.enqueueMany(Array.from({ length }, (_, index) => jobOf(index)));
  await scheduler.enqueueMany(acmeJobs());
  await enqueue(30, (index) => ({
    work: "sync-crm",
    id: `sync-other-${index}`,
    group: tenant(index),
    input: { tenant: tenant(index), email: email(4_000 + index) },
  }));
  await enqueue(INCIDENT.rateLimited + EMAILS_PER_HOUR, (index) => ({
    work: "send-email",
    id: `email-${index}`,
    input: { email: email(2_000 + index), template: "receipt" },
  }));
  await enqueue(INCIDENT.inBackoff, (index) => ({
    work: "deliver-webhook",
    id: `webhook-${index}`,
    group: tenant(index),
    input: { event: "order.paid", order: 60_000 + index },
  }));
  await scheduler.enqueueMany(chargeJobs());
  await scheduler.enqueueMany([
    { work: "export-report", id: INCIDENT.runningId, input: { month: "2026-12", format: "csv" } },
    {
      work: "send-email",
      id: INCIDENT.dependentId,
      after: [INCIDENT.runningId],
      input: { email: "finance@example.com", template: "export-ready" },
    },
  ]);
}

async function applySchedules(scheduler: IncidentScheduler, now: number): Promise<void> {
  const jobTemplate = { work: "export-report", input: {} };
  const dateIn = (days: number): string => new Date(now + days * DAY).toISOString().slice(0, 10);
  const schedules = [
    { name: "poll-inbox", everySeconds: 15 },
    {
      name: "payroll",
      schedule: "0 9 * * 1-5",
      timezone: "Europe/Belgrade",
      monthlyPosition: -1,
      excludedDates: [dateIn(10), dateIn(11), dateIn(17)],
    },
    {
      name: "campaign",
      schedule: "0 12 * * *",
      startAt: `${dateIn(2)}T00:00Z`,
      endAt: `${dateIn(5)}T00:00Z`,
    },
    { name: "digest", key: "acme", schedule: "0 8 * * *", spreadSeconds: 300 },
    { name: "digest", key: "globex", schedule: "0 8 * * *", spreadSeconds: 300 },
  ];
  for (const schedule of schedules) await scheduler.apply({ ...schedule, jobTemplate });
}
