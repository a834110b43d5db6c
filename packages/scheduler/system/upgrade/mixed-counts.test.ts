// Release c91b7496 reads `job_counts` by status, but the work tree counts running Jobs as pending.

import type { Scheduler } from "@mesh/scheduler";
import { expect, it, onTestFinished } from "vitest";
import { WAIT } from "../../test/support/exchange.ts";
import { postgresFixture } from "../postgres-fixture.ts";
import { buildReleases, type Release } from "./releases.ts";

const { previous, current } = await buildReleases("c91b7496");

/** A schema of the previous release, in which its worker runs two of three Jobs. */
async function busySchema() {
  const { admin, newPool, schema } = postgresFixture();
  const warnings: unknown[] = [];
  const ends: (() => void)[] = [];
  let isOver = false;
  const mail = () => (isOver ? undefined : new Promise<void>((end) => void ends.push(end)));
  function open(release: Release) {
    const scheduler = release.createScheduler({
      store: release.postgresStore(newPool(), { schema }),
      work: { mail: { handler: mail, concurrency: { global: 2 } } },
      onEvent: ({ type, code }) => void (/problem|warning/.test(type) && warnings.push(code)),
    }) as Scheduler;
    onTestFinished(() => scheduler.stop());
    onTestFinished(finish);
    return scheduler;
  }
  function finish(): void {
    isOver = true;
    for (const end of ends) end();
  }
  const old = open(previous);
  await old.enqueueMany([{ work: "mail" }, { work: "mail" }, { work: "mail" }]);
  await old.start();
  await expect.poll(() => ends.length, WAIT).toBe(2);
  expect(await counts(old)).toMatchObject({ pending: 1, running: 2 });
  return { admin, schema, old, open, finish, warnings };
}

const counts = async (scheduler: Scheduler) => (await scheduler.counts()).mail;
const running = async (scheduler: Scheduler) =>
  (await scheduler.jobs({ work: "mail", status: "running" })).items.length;
const DONE = { pending: 0, running: 0, succeeded: 3, failed: 0, cancelled: 0 };

it("the previous release counts running Jobs as pending, and none stays behind", async () => {
  const { old, open, finish, warnings } = await busySchema();
  const upgraded = open(current);
  expect(await counts(upgraded)).toMatchObject({ pending: 1, running: 2 });
  expect(await counts(old)).toMatchObject({ pending: 3, running: 0 });
  expect([await running(upgraded), await running(old)]).toEqual([2, 0]);
  const dryRun = { work: "mail", dryRun: true };
  expect(await upgraded.cancelMany(dryRun)).toEqual({ count: 3 });
  expect(await old.cancelMany(dryRun)).toEqual({ count: 1 });

  finish();
  await expect.poll(() => counts(old), WAIT).toEqual(DONE);
  expect([await counts(upgraded), await counts(open(previous))]).toEqual([DONE, DONE]);
  expect(warnings).toEqual([]);
});

it("after a rollback, the previous release can install its own triggers again", async () => {
  const { admin, schema, old, open, finish } = await busySchema();
  await current.migrate(admin, { schema });
  await admin.query(`create or replace function ${schema}.count_jobs() returns trigger
    language plpgsql as 'begin return null; end'`);
  await previous.migrate(admin, { schema });
  await admin.query(`delete from ${schema}.job_counts`);
  expect(await counts(old)).toMatchObject({ pending: 1, running: 2 });
  expect(await running(old)).toBe(2);

  expect(await counts(open(current))).toMatchObject({ pending: 1, running: 2 });
  finish();
  await expect.poll(() => counts(old), WAIT).toEqual(DONE);
});
