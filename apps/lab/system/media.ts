import { defineWork } from "@mesh/scheduler";
import { expect } from "vitest";
import { startDashboardService } from "./dashboard-service.ts";

export const MEDIA_LIMITS = {
  concurrency: { global: 4 },
  rateLimit: { starts: 2, perSeconds: 3600 },
};

/** A service with two handlers in the queue `media`, whose rate limit holds back six Jobs. */
export async function startMedia(permission: true | "read" = true) {
  const inMedia = defineWork({ queue: "media", handler() {} });
  const service = await startDashboardService({
    authorize: () => permission,
    queues: { media: MEDIA_LIMITS },
    work: {
      thumbnail: inMedia,
      transcode: inMedia,
      mail: defineWork({ ordered: true, handler() {} }),
    },
  });
  const { scheduler } = service;
  await scheduler.enqueueMany(
    Array.from({ length: 8 }, (_, i) => ({ work: i % 2 ? "transcode" : "thumbnail" })),
  );
  const queue = async (name: string) => (await scheduler.queues()).find((one) => one.name === name);
  await expect
    .poll(() => queue("media"), { timeout: 30_000 })
    .toMatchObject({ counts: { ready: 6, running: 0 } });
  return { ...service, queue };
}
