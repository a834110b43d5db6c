import { describe, expect, it } from "vitest";
import { type Diagnostic, safeParseManifest } from "../src/index.ts";
import { container, DIRECTORY, IMAGE, moduleOf } from "./manifests.ts";

function errorsOf(value: unknown): readonly Diagnostic[] {
  const result = safeParseManifest(value);
  return result.ok ? [] : result.diagnostics;
}

const pointersOf = (value: unknown): readonly unknown[] =>
  errorsOf(value).map(({ pointer }) => pointer);
const cronJob = (fields: object): object => ({
  name: "a",
  schedule: "0 9 * * *",
  jobTemplate: { image: IMAGE },
  ...fields,
});

describe("an error hides no independent one", () => {
  it.each([
    [{ type: "service", name: "web" }, "/resources/0/type"],
    [{ path: DIRECTORY.path }, "/resources/0/type"],
    ["web", "/resources/0"],
    [{ type: "container", name: "web" }, "/resources/0/image"],
    [{ type: "file", path: `${DIRECTORY.path}/a` }, "/resources/0/content"],
    [container({ name: "web", command: ["sleep", 5] }), "/resources/0/command/1"],
  ])("the resource %j", (resource, pointer) => {
    const module = moduleOf(
      resource as object,
      container({ image: "app", schedule: "0 24 * * *" }),
    );
    expect(pointersOf(module)).toEqual([pointer, "/resources/1/image", "/resources/1/schedule"]);
  });

  it.each([
    [{ name: "A!" }, ["/image", "/name"]],
    [{ kind: "job", name: "A!", image: IMAGE }, ["/kind", "/name"]],
    [{ name: "A!", image: IMAGE, backoff: { kind: "Linear" } }, ["/backoff/kind", "/name"]],
    [cronJob({ schedule: "0 24 * * *", jobTemplate: {} }), ["/jobTemplate/image", "/schedule"]],
    [cronJob({ schedule: "0 24 * * *", startAt: "soon" }), ["/schedule", "/startAt"]],
    [cronJob({ timezone: "Mars", excludedDates: ["x"] }), ["/timezone", "/excludedDates/0"]],
    [cronJob({ schedule: 5, endAt: "soon" }), ["/schedule", "/endAt"]],
  ])("%j", (manifest, pointers) => {
    expect(pointersOf(manifest)).toEqual(pointers);
  });
});

describe("an error causes no second one", () => {
  const mounts = container({ volumes: [{ source: DIRECTORY.path, target: "/data" }] });
  const secrets = [{ name: "db", env: "DB" }];

  it.each([
    moduleOf({ ...DIRECTORY, type: "folder" }, mounts),
    moduleOf({ type: "directory" }, mounts),
    moduleOf(container({ secrets, runOnce: true })),
    moduleOf(container({ secrets, schedule: 5 })),
    { version: 1, resources: [DIRECTORY] },
    cronJob({ schedule: "0 0 9 ? * MON", dialect: "quarts" }),
    cronJob({ schedule: undefined, everySeconds: "5m" }),
    cronJob({ everyDays: 2, startAt: 5 }),
    { name: "a", image: IMAGE, resources: { cpu: true, limits: { cpu: "50m" } } },
  ])("%j", (manifest) => {
    expect(pointersOf(manifest)).toHaveLength(1);
  });
});

describe("Sunday as 7", () => {
  it("gets the help write 0 in a module, without advice about dialects", () => {
    const [error] = errorsOf(moduleOf(container({ schedule: "0 3 * * 7" })));
    expect([error?.help, error?.advice]).toEqual(["write 0", undefined]);
  });

  it("gets the same help in a CronJob, and the dialects as advice", () => {
    expect(errorsOf(cronJob({ schedule: "0 3 * * 7" }))).toMatchObject([
      { help: "write 0", advice: expect.stringContaining("in cron-parser and vixie") },
    ]);
  });
});
