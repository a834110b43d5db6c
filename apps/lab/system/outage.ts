import { expect } from "vitest";
import { startDashboardService } from "./dashboard-service.ts";

const BACKOFF = { kind: "Constant", delaySeconds: 1800 } as const;
export const MARKUP = "<b>Bad Gateway</b>";

/**
 * A service whose mail provider is down: twelve Jobs are in backoff with two errors, and the failed
 * Job `invoice-1` blocks two others.
 */
export async function startOutage(permission: true | "read" = true) {
  let isDown = true;
  const unlessRepaired = (message: string): void => {
    if (isDown) throw new Error(message);
  };
  const service = await startDashboardService({
    authorize: () => permission,
    work: {
      mail: ({ input }) => unlessRepaired(`SMTP 421 for ${input.to}`),
      sms: () => unlessRepaired(`The gateway returned ${MARKUP}`),
      invoice: () => unlessRepaired("The PDF renderer is not responding"),
      archive() {},
    },
  });
  const { scheduler } = service;
  const retried = { backoffLimit: 5, backoff: BACKOFF };
  await scheduler.enqueueMany([
    ...Array.from({ length: 10 }, (_, i) => ({
      ...retried,
      work: "mail",
      id: `mail-${i}`,
      input: { to: `customer${i}@example.com` },
    })),
    ...[0, 1].map((i) => ({ ...retried, work: "sms", id: `sms-${i}` })),
    { work: "invoice", id: "invoice-1", backoffLimit: 0 },
    ...[0, 1].map((i) => ({ work: "archive", id: `archive-${i}`, after: ["invoice-1"] })),
    ...[0, 1, 2].map((i) => ({ work: "archive", id: `archived-${i}` })),
  ]);
  const ended = async () =>
    (await scheduler.jobs()).items.filter(({ endedAt, message }) => endedAt ?? message);
  await expect.poll(ended, { timeout: 30_000 }).toHaveLength(16);
  return {
    ...service,
    repair(): void {
      isDown = false;
    },
  };
}
