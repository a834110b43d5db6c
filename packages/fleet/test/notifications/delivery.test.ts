import { readFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { describe, expect, it } from "vitest";
import { createNotifier } from "../../src/notifications/notifier.ts";
import type { Receiver } from "../../src/webhooks/receivers.ts";
import { signatureHeaders } from "../../src/webhooks/signature.ts";
import {
  advanceWith,
  type Bench,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  SECOND,
  startBench,
} from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

const secret = `whsec_${Buffer.alloc(32, 7).toString("base64")}`;

/** A server with one receiver and the schedules `a` and `b`, which fail on demand. */
async function setUp() {
  const inbox = await openInbox();
  const notify: Receiver[] = [{ url: inbox.url, on: ["failed"], headers: {}, secret }];
  const bench = await startBench({ notify });
  const host = hostOf(bench);
  await host.join();
  const yearly = { kind: "CronJob", schedule: "0 0 1 1 *", jobTemplate: { image: IMAGE } } as const;
  for (const name of ["a", "b"]) await bench.mesh.createCronJob("default", { ...yearly, name });
  return {
    bench,
    inbox,
    otherServer: createNotifier(bench.fleet, notify),
    wait: (ms: number) => advanceWith(bench, host, ms),
    async fail(name: string, id = "1") {
      await bench.mesh.triggerCronJob("default", name, { id });
      await bench.settle();
      for (const { taskId } of await host.tasks()) {
        await host.report(taskId, { status: "stopped", exitCode: 1 });
      }
    },
  };
}

describe("the sample alert MeshNotificationsWaiting", () => {
  const file = new URL("../../../../docs/operate/prometheus-rules.yaml", import.meta.url);
  const [, rule = ""] =
    /MeshNotificationsWaiting\n +expr: (.+)/.exec(readFileSync(file, "utf8")) ?? [];

  /** The metrics whose term `max(…) > 0` in the rule is true. */
  async function firing({ app }: Bench): Promise<readonly string[]> {
    const lines = (await app.inject("/metrics")).body.split("\n");
    return Array.from(rule.matchAll(/max\((\w+)([^)}]*)\}?\) > 0/g))
      .filter(([, name, labels]) =>
        lines.some((line) => line.startsWith(`${name}${labels}`) && !line.endsWith(" 0")),
      )
      .map(([, name = ""]) => name);
  }

  it("ignores a message behind the rate limit, and sees one that was refused", async () => {
    const { bench, inbox, fail } = await setUp();
    await fail("a");
    await fail("a", "2");
    expect([inbox.got.length, await firing(bench)]).toEqual([1, []]);
    inbox.status = 503;
    await fail("b");
    expect(await firing(bench)).toEqual(["mesh_notifications_waiting"]);
  });

  it("fires after a message was dropped, until the receiver accepts one", async () => {
    const { bench, inbox, wait, fail } = await setUp();
    inbox.status = 400;
    await fail("a");
    await wait(4 * MINUTE);
    expect(await firing(bench)).toEqual(["mesh_problems"]);
    inbox.status = 200;
    await fail("b");
    expect(await firing(bench)).toEqual([]);
  });
});

describe("webhook delivery", () => {
  it.each([
    [429, "120", 120],
    [503, new Date(NOON + 2 * MINUTE).toUTCString(), 120],
    [429, "99999999999999999999", 3600],
    [429, "soon", 5],
  ])("%i with Retry-After %s pauses every server for %i s", async (status, value, seconds) => {
    const { inbox, otherServer, wait, fail } = await setUp();
    inbox.respond = (response) => response.writeHead(status, { "retry-after": value }).end();
    await fail("a");
    inbox.respond = undefined;
    await fail("b");
    await wait((seconds - 1) * SECOND);
    await otherServer.pass();
    expect(inbox.got).toHaveLength(1);
    await wait(SECOND);
    expect(inbox.got.map(({ schedule }) => schedule).sort()).toEqual(["a", "a", "b"]);
  });

  it("a retry keeps its id and is signed with a new timestamp", async () => {
    const { inbox, wait, fail } = await setUp();
    inbox.status = 500;
    await fail("a");
    await wait(5 * SECOND);
    const first = { id: inbox.got[0]?.id as string, body: inbox.bodies[0] as string };
    expect(inbox.got.map(({ headers }) => headers)).toMatchObject(
      [NOON, NOON + 5 * SECOND].map((sentAt) => signatureHeaders([secret], { ...first, sentAt })),
    );
  });

  it("a rejected message blocks nothing, and is dropped with an event", async () => {
    const { bench, inbox, wait, fail } = await setUp();
    inbox.respond = (response, { run }) => response.writeHead(run === "a-t1" ? 400 : 200).end();
    await fail("a");
    await fail("b");
    await wait(4 * MINUTE);
    await fail("a", "2");
    expect(inbox.got.map(({ run }) => run).join(" ")).toBe("a-t1 b-t1 a-t1 a-t1 a-t1 a-t1 a-t2");
    const events = JSON.stringify(await bench.mesh.events({ after: 0, limit: 1000 }));
    expect(events).toContain("gave up: it returned HTTP 400");
    expect(events).not.toMatch(/\/hook|key=|whsec_/);
  });

  it.each([
    [{ node: "x" }, "node", "Node x"],
    [{ node: "x", module: "m" }, "module", "Module m"],
    [{ namespace: "default", run: "j" }, "job", "Job default/j"],
  ])("a failure to send a notice about %j is a %s event", async (about, kind, name) => {
    const { bench, inbox } = await setUp();
    inbox.status = 500;
    const { exec, table } = bench.fleet.database;
    const notice = { id: "1", type: "failed", message: "m", namespace: "", schedule: "", ...about };
    await exec(
      `insert into ${table("messages")} (receiver, schedule_uid, next_at, tries, count, notice)
        select name, 'key', 0, 0, 1, $1 from ${table("receivers")}`,
      [JSON.stringify(notice)],
    );
    await bench.settle();
    expect((await bench.mesh.events({ after: 0, limit: 1000 })).at(-1)).toMatchObject({
      type: `${kind}.not-notified`,
      message: expect.stringContaining(`${name} could not notify`),
    });
  });

  it("a new notice does not inherit a long backoff", async () => {
    const { inbox, wait, fail } = await setUp();
    inbox.status = 403;
    await fail("a");
    await wait(3 * MINUTE);
    inbox.status = 200;
    await fail("a", "2");
    await wait(MINUTE);
    expect(inbox.got.at(-1)).toMatchObject({ run: "a-t2", more: 1 });
  });

  it("a server that finishes after its claim expired loses no later notice", async () => {
    const { bench, inbox, otherServer, wait, fail } = await setUp();
    inbox.status = 500;
    await fail("a");
    bench.clock.pass(5 * SECOND);
    const pending = new Promise<ServerResponse>((resolve) => {
      inbox.respond = resolve;
    });
    const stalled = otherServer.pass();
    const response = await pending;
    inbox.respond = (next) => next.end();
    await wait(30 * SECOND);
    response.end();
    await stalled;
    await fail("a", "2");
    await wait(MINUTE);
    expect(inbox.got.at(-1)).toMatchObject({ run: "a-t2", more: 0 });
  });
});
