import { expect, it } from "vitest";
import type { SchedulerEvent } from "../../src/index.ts";
import { serviceOn } from "../support/dashboard.ts";
import { memoryStore } from "../support/internal-stores.ts";

/** A worker has declared `thumbnail` in the queue `media`. `admin` has only its own `report`. */
async function open() {
  const work = { thumbnail: { handler() {}, queue: "media" } };
  const { scheduler, connect } = await serviceOn(memoryStore, { work, queues: { media: {} } });
  await scheduler.runDue();
  const warnings: SchedulerEvent[] = [];
  const onEvent = (event: SchedulerEvent): void => {
    if (event.type === "worker.warning") warnings.push(event);
  };
  return { admin: connect({ work: { report() {} }, queues: {}, onEvent }), warnings };
}

it.each([
  ["thumbnial", 'did you mean "thumbnail"?'],
  ["medai", 'did you mean "media"?'],
  ["invoice", "check the name against queues()"],
])("pauseWork pauses the undeclared name %s, and warns: %s", async (work, help) => {
  const { admin, warnings } = await open();
  await admin.pauseWork(work);
  const message = `"${work}" was paused, but no worker has declared that name: ${help}`;
  expect(warnings).toMatchObject([{ code: "unknownWorkPaused", work, message }]);
  const { id } = await admin.enqueue({ work });
  expect(await admin.whyJob(id)).toMatchObject({ reason: "paused" });
});

it.each(["thumbnail", "media", "report"])("pauseWork does not warn of %s", async (name) => {
  const { admin, warnings } = await open();
  await admin.pauseWork(name);
  await admin.pauseWork(name, { group: "acme" });
  expect(warnings).toEqual([]);
});
