import { join } from "node:path";
import { expect, it } from "vitest";
import { KINDS } from "../../src/model/notice.ts";
import type { Receiver } from "../../src/webhooks/receivers.ts";
import {
  advanceWith,
  createVirtualClock,
  DAY,
  hostOf,
  MINUTE,
  NOON,
  SECOND,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

type Options = Pick<Receiver, "on" | "format">;

const CHAT: Options = { format: "slack" };

/** A server with the node `a` and one receiver. */
async function start(options: Options = CHAT) {
  const inbox = await openInbox();
  const common = {
    file: join(temporaryFolder(), "mesh.db"),
    clock: createVirtualClock(NOON),
    settings: { disconnectToleranceSeconds: 300 },
  };
  const open = (receiver: Options) =>
    startBench({ ...common, notify: [{ url: inbox.url, headers: {}, ...receiver }] });
  let bench = await open(options);
  await hostOf(bench).join();
  return {
    inbox,
    mesh: () => bench.mesh,
    silence: (ms: number) => bench.advance(ms),
    async work(ms: number) {
      await hostOf(bench).beat();
      await advanceWith(bench, hostOf(bench), ms);
    },
    async beUnhealthy(ms: number) {
      const status = { generation: 1, applied: true, current: true, problems: [] };
      for (let left = ms; left > 0; left -= 20 * SECOND) {
        await bench.mesh.heartbeat({ node: "a", status: { ...status, unhealthy: "disk full" } });
        await bench.advance(20 * SECOND);
      }
    },
    async restart(downMs = 0, receiver = options) {
      await bench.stop();
      common.clock.pass(downMs);
      bench = await open(receiver);
    },
    database: () => bench.fleet.database,
    heard: () => inbox.got.map(({ text }) => /Node a is (\w+)/.exec(text)?.[1]),
  };
}

it.each([
  [2 * MINUTE, ["unreachable", "back"]],
  [305 * SECOND, ["unreachable", "lost", "back"]],
  [10 * MINUTE, ["unreachable", "lost", "back"]],
  [20 * SECOND, []],
])("after a silence of %i ms a chat hears %j", async (ms, expected) => {
  const { silence, work, heard } = await start();
  await silence(ms);
  await work(5 * MINUTE);
  expect(heard()).toEqual(expected);
});

it.each<[Options, string[]]>([
  [{}, ["node-unreachable", "node-recovered"]],
  [{ on: ["node-unreachable"] }, ["node-unreachable", "node-recovered"]],
  [{ on: ["node-recovered"] }, ["node-recovered"]],
  [{ on: ["failed", "recovered"] }, []],
])("a program with %j gets %j", async (options, expected) => {
  const { silence, work, inbox } = await start(options);
  await silence(2 * MINUTE);
  await work(2 * MINUTE);
  expect(inbox.got).toMatchObject(expected.map((type) => ({ type, node: "a", schedule: "" })));
});

it.each<[Options, Options, string[]]>([
  [{}, CHAT, ["unreachable", "back"]],
  [CHAT, {}, ["unreachable", "back"]],
])("a receiver that changes from %j to %j hears %j", async (before, after, expected) => {
  const { silence, work, restart, heard } = await start(before);
  await silence(2 * MINUTE);
  await restart(0, after);
  await work(2 * MINUTE);
  expect(heard()).toEqual(expected);
});

it("a receiver that 0.5.0 stored without node-recovered hears of the return", async () => {
  const { silence, work, database, heard } = await start({});
  const wants = JSON.stringify({ on: KINDS.filter((kind) => kind !== "node-recovered") });
  await database().exec(`update ${database().table("receivers")} set wants = $1`, [wants]);
  await silence(2 * MINUTE);
  await work(2 * MINUTE);
  expect(heard()).toEqual(["unreachable", "back"]);
});

it("a return is notified once, across restarts and a week later", async () => {
  const { silence, work, restart, heard } = await start();
  await silence(6 * MINUTE);
  await restart(7 * DAY);
  await silence(2 * MINUTE);
  expect(heard()).toEqual(["unreachable", "lost"]);
  await work(10 * SECOND);
  await restart();
  await work(2 * MINUTE);
  await restart();
  await work(2 * MINUTE);
  expect(heard()).toEqual(["unreachable", "lost", "back"]);
});

it("a node that was removed is not back", async () => {
  const { silence, mesh, heard } = await start();
  await silence(2 * MINUTE);
  await mesh().removeNode("a");
  await silence(2 * MINUTE);
  expect(heard()).toEqual(["unreachable"]);
});

it("a node that returns unhealthy has recovered once it is healthy", async () => {
  const { silence, beUnhealthy, work, heard } = await start();
  await silence(2 * MINUTE);
  await beUnhealthy(2 * MINUTE);
  await work(2 * MINUTE);
  expect(heard()).toEqual(["unreachable", "unhealthy", "healthy"]);
});

it.each([0, 5, 20, 40])("the last message is true of a node that returns for %i s", async (s) => {
  const { silence, work, heard } = await start();
  await silence(36 * SECOND);
  await work(s * SECOND);
  await silence(3 * MINUTE);
  expect(heard().at(-1)).toBe("unreachable");
  await work(2 * MINUTE);
  expect(heard().at(-1)).toBe("back");
});

it("a chat that was down hears of no outage after the return", async () => {
  const { silence, work, inbox, heard } = await start();
  inbox.status = 503;
  await silence(6 * MINUTE);
  await work(MINUTE);
  inbox.status = 200;
  inbox.got.length = 0;
  await work(11 * MINUTE);
  expect(heard()).toEqual(["back"]);
});
