import { createSchedule } from "@mesh/concurrency";
import { createJob } from "@mesh/jobs";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  compareManifests,
  emptyAppliedState,
  isCurrent,
  type Manifest,
  type ModuleManifest,
  parseManifest,
  planApply,
  recordStep,
  renderDeclaration,
  scheduleFromManifest,
} from "../src/index.ts";
import { cronJobManifests, jobManifests, manifests, moduleManifests } from "../src/testing.ts";
import { container, DIRECTORY, IMAGE, parsedModule } from "./manifests.ts";

const NOW = 1_791_882_000_000;
const job = (more: object) => parseManifest({ name: "report", image: "busybox:1.36", ...more });
const cronJob = (more: object, template: object = {}) =>
  parseManifest({
    name: "report",
    schedule: "0 3 * * *",
    ...more,
    jobTemplate: { image: "busybox:1.36", ...template },
  });
const changesOf = (before: Manifest, after: Manifest) => compareManifests(before, after).changes;

describe("compareManifests: what means the same is no change", () => {
  const secret = { name: "a", key: "value" };
  it.each<readonly [string, Manifest, Manifest]>([
    ["another spelling of a schedule", cronJob({}), cronJob({ schedule: "*/60 03 1-31 * *" })],
    ["defaults written out", cronJob({}), cronJob({ timezone: "UTC", missedScheduleLimit: 0 })],
    ["a quantity", job({ resources: { cpu: "1" } }), job({ resources: { cpu: "1000m" } })],
    ["the name of an image", job({}), job({ image: "docker.io/library/busybox:1.36" })],
    ["an empty list or map", job({ secrets: [], environment: {} }), job({})],
    ["the key of a secret", job({ secrets: [{ name: "a" }] }), job({ secrets: [secret] })],
    ["an absent suspended", cronJob({ suspended: false }), cronJob({})],
    ["a module's account", parsedModule(DIRECTORY), parsedModule({ ...DIRECTORY, mode: "0750" })],
  ])("%s", (_, before, after) => {
    expect(changesOf(before, after)).toEqual([]);
    // Written as in the new one, so that no line of the YAML differs.
    expect(compareManifests(before, after).before).toEqual(after);
  });

  it("what the packages fill in is what is left out here", async () => {
    await fc.assert(
      fc.property(fc.oneof(jobManifests(), cronJobManifests()), (manifest) => {
        const stored = asStored(manifest);
        expect(changesOf(stored, manifest)).toEqual([]);
        expect(changesOf(manifest, stored)).toEqual([]);
      }),
    );
  });
});

/** The manifest with the defaults of the packages that use it. */
function asStored(manifest: Exclude<Manifest, ModuleManifest>): Manifest {
  const context = { jobId: "x", namespace: "x", now: NOW };
  if (manifest.kind === "Job") {
    const { kind, ...spec } = manifest;
    return { kind, ...createJob(spec, context).state.job.spec };
  }
  const { schedule, jobTemplate } = scheduleFromManifest(manifest);
  const { spec } = createSchedule(schedule, { uid: "x", now: NOW });
  const filled = createJob({ ...jobTemplate, name: "x" }, context).state.job.spec;
  const { name: _, ...template } = filled;
  return { kind: "CronJob", ...spec, jobTemplate: template };
}

describe("compareManifests: each change with its place, old and new", () => {
  it("a default has its value, also where it is not written", () => {
    const before = cronJob({ concurrencyPolicy: "Forbid" }, { environment: { cpu: "1", A: "x" } });
    const after = cronJob({ missed: "None", suspended: false }, { environment: { cpu: "1000m" } });
    expect(changesOf(before, after)).toEqual([
      { path: ["missed"], before: "All", after: "None" },
      { path: ["jobTemplate", "environment", "cpu"], before: "1", after: "1000m" },
      { path: ["jobTemplate", "environment", "A"], before: "x" },
      { path: ["concurrencyPolicy"], before: "Forbid", after: "Allow" },
    ]);
  });

  it("resources of a module are known by their key, and their order counts", () => {
    const file = { type: "file", path: "/etc/mesh/kometa/a", content: "a" };
    const image = IMAGE.replace(/0/g, "1");
    const before = parsedModule(DIRECTORY, container(), file);
    expect(changesOf(before, parsedModule(container({ image }), DIRECTORY))).toEqual([
      { path: ["resources", "container:kometa-sync", "image"], before: IMAGE, after: image },
      { path: ["resources", "file:/etc/mesh/kometa/a"], before: file },
      {
        path: ["resources"],
        before: ["directory:/var/lib/mesh/kometa", "container:kometa-sync"],
        after: ["container:kometa-sync", "directory:/var/lib/mesh/kometa"],
      },
    ]);
  });

  it("no change of a module leaves a host nothing to do", async () => {
    const module = moduleManifests(fc.constant("kone"));
    await fc.assert(
      fc.property(module, module, fc.boolean(), (before, other, isSame) => {
        const after = isSame ? { ...other, resources: before.resources } : other;
        const declare = (one: ModuleManifest) =>
          renderDeclaration([one], { node: "a", generation: 1 });
        const applied = planApply(declare(before), emptyAppliedState()).steps.reduce(
          (state, step) => recordStep(state, step, { at: NOW }),
          emptyAppliedState(),
        );
        const isIdle = isCurrent(planApply(declare(after), applied));
        if (changesOf(before, after).length === 0) expect(isIdle).toBe(true);
        else expect(isSame).toBe(false);
      }),
    );
  });

  it("the old manifest in the words of the new one means what it meant", async () => {
    const same = (one: Manifest, other: Manifest) => one.kind === other.kind;
    await fc.assert(
      fc.property(manifests(), manifests(), (before, other) => {
        fc.pre(same(before, other));
        const after = { ...other, ...nameOf(before) } as Manifest;
        const written = compareManifests(before, after).before;
        expect(changesOf(before, written)).toEqual([]);
      }),
    );
  });
});

const nameOf = (one: Manifest) => (one.kind === "Module" ? { module: one.module } : {});

it.each([
  [10, 0],
  [3600, 1],
])("maxSeconds 600 on a backoff from %i seconds makes %i changes", (delaySeconds, count) => {
  const withCap = (cap: object) => job({ backoff: { kind: "Exponential", delaySeconds, ...cap } });
  const [absent, written] = [withCap({}), withCap({ maxSeconds: 600 })];
  expect(compareManifests(absent, written).changes).toHaveLength(count);
  expect(compareManifests(written, absent).changes).toHaveLength(count);
});

it.each([
  [[5, 300], 0],
  [[300, 5], 1],
  [[5, 300, 1800], 1],
])("the delays [5, 300] and %j make %i changes", (delays, count) => {
  const listed = (delaysSeconds: number[]) => job({ backoff: { kind: "List", delaysSeconds } });
  expect(compareManifests(listed([5, 300]), listed(delays)).changes).toHaveLength(count);
});

describe("compareManifests: the default of backoffLimit follows each side's backoff", () => {
  const backoff = { kind: "Constant", delaySeconds: 5 };
  it.each([
    [{ backoff }, { backoff, backoffLimit: 3 }, []],
    [{ backoff, backoffLimit: 3 }, { backoff }, []],
    [{ backoffLimit: 3 }, { backoff }, []],
    [{ backoff: { kind: "None" } }, { backoffLimit: 0 }, []],
    [{ backoff, backoffLimit: 0 }, { backoff }, [[0, 3]]],
    [{}, { backoff }, [[0, 3]]],
    [{ backoff }, {}, [[3, 0]]],
  ])("from %j to %j, the limit's changes are %j", (was, is, expected) => {
    for (const manifestOf of [job, (template: object) => cronJob({}, template)]) {
      const { changes, before } = compareManifests(manifestOf(was), manifestOf(is));
      const own = changes.filter(({ path }) => path.at(-1) === "backoffLimit");
      expect(own.map((one) => [one.before, one.after])).toEqual(expected);
      expect(changesOf(manifestOf(was), before)).toEqual([]);
    }
  });
});
