import { afterAll, beforeAll, expect, it } from "vitest";
import { eventually, startTestServer, type TestServer, virtualClock } from "../support/server.ts";

const at = (time: string): number => Date.parse(`2026-10-13T${time}Z`);
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const time = virtualClock(at("12:00:30"));
const queued = (name: string, fields: object): string =>
  JSON.stringify({ name, concurrencyPolicy: "Queue", jobTemplate: { image }, ...fields });

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ now: time.now });
});
afterAll(() => server.stop());

it.each([
  ["interval", { everySeconds: 3600 }, "All"],
  ["seconds", { schedule: "*/20 * * * * ?", dialect: "quartz" }, "All"],
  ["chosen", { everySeconds: 3600, missed: "Latest" }, "Latest"],
])("Queue gives the CronJob %s with %j missed: %s", async (name, fields, missed) => {
  await server.mesh(["apply", "-f", "-"], queued(name, { ...fields, suspended: true }));
  expect((await server.client.cronJob("default", name)).schedule.spec.missed).toBe(missed);
});

it("resume tells how many it skipped, and keeps those held before the suspension (D2a)", async () => {
  const names = ["text", "json", "kept"];
  for (const name of names) {
    await server.mesh(["apply", "-f", "-"], queued(name, { schedule: "* * * * *" }));
  }
  time.goTo(at("12:03:10"));
  await server.restart();
  for (const name of names) {
    await eventually(() =>
      server.client.job("default", `${name}-202610131201`).catch(() => undefined),
    );
  }
  await server.mesh(["suspend", ...names]);
  time.goTo(at("12:06:10"));
  const resume = async (...argv: string[]) => (await server.mesh(["resume", ...argv])).out;
  expect(await resume("text")).toContain(
    "skipped 3 occurrences, from 2026-10-13T12:04:00Z to 2026-10-13T12:06:00Z",
  );
  expect(JSON.parse(await resume("json", "-o", "json"))).toMatchObject([
    {
      passedOver: { count: 3, countIsExact: true, firstAt: at("12:04"), lastAt: at("12:06") },
    },
  ]);
  expect(await resume("kept", "--catch-up")).not.toContain("skipped");
  expect(await resume("text")).not.toContain("skipped");
});
