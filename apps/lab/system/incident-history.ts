import { setTimeout as sleep } from "node:timers/promises";
import { createScheduler, type JobContext, type Store } from "@mesh/scheduler";
import { type Incident, startIncident } from "./incident.ts";
import { acmeJobs, chargeError, chargeJobs } from "./incident-work.ts";
import { MINUTE, MORNING } from "./shop.ts";

/** The fastest first. `send-email` is left out, because it would exceed its rate limit. */
const HANDLERS = ["sync-crm", "deliver-webhook", "charge-card", "export-report"];

interface Clock {
  readonly now: () => number;
  readonly advance: (ms: number) => void;
}

/** The incident at `MORNING`, after some minutes of Jobs that ran on an accelerated clock. */
export async function startIncidentWithHistory(
  minutes: number,
): Promise<Incident & Pick<Clock, "now">> {
  let time = MORNING - minutes * MINUTE;
  let liveSince: number | undefined;
  const now = (): number => time + (liveSince === undefined ? 0 : Date.now() - liveSince);
  const advance = (ms: number): void => {
    time += Math.round(ms);
  };
  const incident = await startIncident({
    now,
    scheduler: { middleware: [(_, next) => sleep(150).then(next)] },
    async seed(store) {
      await runHistory(store, { now, advance }, minutes);
      liveSince = Date.now();
    },
  });
  return { ...incident, now };
}

/** In the last third, `acme` floods the queue, everything slows down and the charges fail. */
async function runHistory(store: Store, { now, advance }: Clock, minutes: number): Promise<void> {
  const random = seededRandom();
  let strain = 0;
  const handler = async ({
    work,
    input,
    attempt,
  }: JobContext<Readonly<Record<string, unknown>>>) => {
    // Run time is measured in real time, not on the store's clock.
    await sleep((25 + 25 * HANDLERS.indexOf(work) + 90 * random() ** 3) * (1 + 1.5 * strain));
    if (input.order !== undefined) throw chargeError(Number(input.order));
    if (attempt === 1 && random() < 0.02) throw new Error("Upstream timed out");
  };
  const definition = { handler, defaults: { backoffLimit: 1 } };
  const work = Object.fromEntries(HANDLERS.map((name) => [name, definition]));
  const scheduler = createScheduler({ store, work, onEvent: () => undefined });
  const onset = Math.floor((2 * minutes) / 3);
  const charges = chargeJobs();
  // Its Jobs are left for the live service.
  await scheduler.pauseWork("sync-crm", { group: "acme" });
  for (let minute = 0; minute < minutes; minute += 1) {
    const endsAt = now() + MINUTE;
    const charged = charges.length * strain ** 1.5;
    strain = Math.max(0, minute + 1 - onset) / (minutes - onset);
    if (minute === onset) await scheduler.enqueueMany(acmeJobs());
    for (const share of [0.1, 0.3, 0.6]) {
      const length = share * (75 + 10 * Math.sin(minute / 6) + 20 * random() - 25 * strain);
      const names = Array.from(
        { length },
        () => HANDLERS[Math.floor(random() ** 1.5 * HANDLERS.length)] as string,
      );
      await scheduler.enqueueMany(names.map((name) => ({ work: name, input: {} })));
      advance((200 + 150 * random()) * (1 + 4 * strain));
    }
    await scheduler.enqueueMany(charges.slice(charged, charges.length * strain ** 1.5));
    await scheduler.runDue({ concurrency: 200 });
    advance(endsAt - now());
  }
  await scheduler.resumeWork("sync-crm", { group: "acme" });
  await scheduler.stop();
}

function seededRandom(): () => number {
  let seed = 1;
  return () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
}
