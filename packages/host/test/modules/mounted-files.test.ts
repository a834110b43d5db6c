import { expect, it } from "vitest";
import { createWorld, moduleOf, runOnce, service } from "../support/world.ts";

const ROOT = "/etc/mesh/site";
const FILES = [`${ROOT}/a.conf`, `${ROOT}/b.conf`];

const mounting = (name: string, sources: readonly string[], more = {}) => ({
  ...service(),
  name,
  volumes: sources.map((source, index) => ({ source, target: `/in/${index}` })),
  ...more,
});

const version = (content: string, ...between: Parameters<typeof moduleOf>[1][]) =>
  moduleOf(
    "site",
    { type: "directory", path: ROOT },
    ...FILES.map((path) => ({ type: "file", path, content }) as const),
    ...between,
    mounting("files", FILES),
    mounting("changed", FILES, { environment: { REVISION: content } }),
    mounting("directory", [ROOT]),
  );

async function start(
  behave: NonNullable<Parameters<typeof createWorld>[0]>["behave"] = () => ({}),
) {
  const world = createWorld({ now: "12:00:00", leaseSeconds: 3600, behave });
  await world.start();
  await world.declare(version("1"));
  const starts = () => ["files", "changed", "directory"].map((name) => world.startsOf(name).length);
  return { world, starts };
}

it("a service that mounts changed files restarts once, and one with their directory does not", async () => {
  const { world, starts } = await start();
  await world.declare(version("2"));
  await world.until("12:05:00");
  expect(starts()).toEqual([2, 2, 1]);
  expect(world.server.lastStatus()).toMatchObject({ applied: true, current: true });
});

it("a restart that a failed step has delayed is not forgotten", async () => {
  const fails = { afterMs: 1000, exitCode: 1 };
  const { world, starts } = await start(({ spec }) =>
    spec.environment.MESH_NAME === "check" ? fails : {},
  );
  await world.declare(version("2", runOnce("check")));
  await world.until("12:01:00");
  expect(starts()).toEqual([1, 1, 1]);
  await world.declare(version("2"));
  await world.until("12:05:00");
  expect(starts()).toEqual([2, 2, 1]);
});
