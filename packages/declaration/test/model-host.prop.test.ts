// Carries out plans on a model host, which does only what the guide's table of actions says.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  containerKind,
  emptyAppliedState,
  type HostDeclaration,
  isCurrent,
  type ModuleResource,
  type PlanStep,
  parseManifest,
  planApply,
  recordStep,
  renderDeclaration,
} from "../src/index.ts";

const ROOT = "/var/lib/mesh/shop";
const IMAGE = `example.test/app@sha256:${"a".repeat(64)}`;
const DIRECTORIES = ["", "/db", "/db/wal", "/dbx"].map((path) => ROOT + path);
const FILES = ["/a.conf", "/db/b.conf"].map((path) => ROOT + path);
const KINDS = [{}, { "run-once": true }, { schedule: "0 3 * * *" }];

const isInFolder = (path: string, folder: string) => `${path}/`.startsWith(`${folder}/`);

const containers = fc.option(
  fc.record({
    kind: fc.constantFrom(...KINDS),
    edition: fc.constantFrom("1", "2"),
    source: fc.constantFrom(...DIRECTORIES, ...FILES, `${ROOT}/db/wal/undeclared`),
  }),
);

const versions = fc
  .record({
    directories: fc.subarray(DIRECTORIES),
    files: fc.subarray(FILES),
    content: fc.constantFrom("one", "two"),
    specs: fc.tuple(containers, containers),
  })
  .map(({ directories, files, content, specs }): HostDeclaration => {
    const resources = [
      ...directories.map((path) => ({ type: "directory", path })),
      ...files.map((path) => ({ type: "file", path, content })),
      ...specs.flatMap((spec, index) => {
        if (spec === null) return [];
        const { kind, edition, source } = spec;
        const exists = !FILES.includes(source) || files.includes(source);
        const isValid = exists && directories.some((path) => isInFolder(source, path));
        const volumes = isValid ? [{ source, target: "/data" }] : [];
        const fields = { name: `c${index}`, image: IMAGE, command: [edition], volumes };
        return [{ type: "container", ...fields, ...kind }];
      }),
    ] as ModuleResource[];
    const manifest =
      resources.length > 0 && parseManifest({ module: "shop", version: 1, resources });
    const modules = manifest && manifest.kind === "Module" ? [manifest] : [];
    return renderDeclaration(modules, { node: "one", generation: 1 });
  });

function createHost() {
  /** A directory holds a number that stands for its data, and a file its content. */
  const disk = new Map<string, number | string>();
  /** The hashes of the running services and the installed schedules. */
  const active = new Map<string, string>();
  const finished: string[] = [];
  let created = 0;
  const makeDirectory = (path: string): void => {
    if (!disk.has(path)) disk.set(path, ++created);
  };
  return {
    disk,
    active,
    finished,
    /** A step that fails has got as far as undoing what was there. */
    take(step: PlanStep, fails: boolean): void {
      if (step.action === "keep") return;
      if (step.action === "remove") {
        if (step.type === "container") active.delete(step.name);
        else if (step.type === "file" || (step.removeData && !fails)) {
          for (const path of disk.keys()) if (isInFolder(path, step.name)) disk.delete(path);
        }
        return;
      }
      const { resource } = step;
      if (resource.type === "container") active.delete(resource.name);
      if (resource.type === "file") disk.set(resource.path, fails ? "half" : resource.content);
      if (resource.type === "directory" && !fails) makeDirectory(resource.path);
      if (fails || resource.type !== "container") return;
      // The generator lists files first, so a file that is mounted has been written.
      for (const { source } of resource.volumes) makeDirectory(source);
      if (step.action === "runOnce") finished.push(`${resource.name} ${resource.hash}`);
      else active.set(resource.name, resource.hash);
    },
  };
}

const resourcesOf = ({ modules }: HostDeclaration) => modules.flatMap((one) => one.resources);

/** The directories that a declaration declares or mounts. */
const directoriesOf = (declaration: HostDeclaration) =>
  resourcesOf(declaration).flatMap((one) => {
    const sources = one.type === "container" ? one.volumes.map(({ source }) => source) : [];
    if (sources.length > 0) return sources.filter((source) => !FILES.includes(source));
    return one.type === "directory" ? [one.path] : [];
  });

it("what is declared survives, and a current plan means that the host is as declared", async () => {
  // Picking from few versions makes rollbacks frequent.
  const deploys = fc.array(
    fc.record({
      pick: fc.nat(2),
      failAt: fc.option(fc.nat(4), { freq: 2 }),
      removeData: fc.boolean(),
    }),
    { minLength: 3, maxLength: 8 },
  );
  await fc.assert(
    fc.property(fc.tuple(versions, versions, versions), deploys, (known, sequence) => {
      const host = createHost();
      let applied = emptyAppliedState();
      for (const { pick, failAt, removeData } of sequence) {
        const declaration = known[pick] as HostDeclaration;
        const data = [...host.disk].filter(([path]) => directoriesOf(declaration).includes(path));
        const { steps } = planApply(declaration, applied, { removeData });
        for (const [index, step] of steps.filter(({ action }) => action !== "keep").entries()) {
          const hasFailed = index === failAt;
          host.take(step, hasFailed);
          applied = recordStep(applied, step, { at: 1, hasFailed });
          if (hasFailed) break;
        }
        expect(data.filter(([path, content]) => host.disk.get(path) !== content)).toEqual([]);
        const isDone = isCurrent(planApply(declaration, applied));
        expect(isDone || failAt !== null).toBe(true);
        if (isDone) expectAsDeclared(host, declaration);
      }
    }),
    { numRuns: 1_000 },
  );
});

function expectAsDeclared(host: ReturnType<typeof createHost>, declaration: HostDeclaration) {
  const resources = resourcesOf(declaration);
  const all = resources.filter((one) => one.type === "container");
  const lasting = all.filter((one) => containerKind(one) !== "runOnce");
  expect(host.active).toEqual(new Map(lasting.map(({ name, hash }) => [name, hash])));
  for (const { name, hash } of all.filter((one) => !lasting.includes(one))) {
    expect(host.finished).toContain(`${name} ${hash}`);
  }
  const files = resources.filter((one) => one.type === "file");
  expect(new Map([...host.disk].filter(([, content]) => typeof content === "string"))).toEqual(
    new Map(files.map(({ path, content }) => [path, content])),
  );
  const directories = resources.filter((one) => one.type === "directory");
  expect(directories.filter(({ path }) => !host.disk.has(path))).toEqual([]);
}

const declare = (...resources: object[]) =>
  renderDeclaration([{ kind: "Module", module: "shop", version: 1, resources } as never], {
    node: "one",
    generation: 1,
  });

const applyAll = (declaration: HostDeclaration, applied = emptyAppliedState(), hasFailed = false) =>
  planApply(declaration, applied).steps.reduce(
    (state, step) => recordStep(state, step, { at: 1, hasFailed }),
    applied,
  );

it("removeData still deletes a directory in which nothing is declared", () => {
  const [outer, inner] = DIRECTORIES.map((path) => ({ type: "directory", path })) as object[];
  const applied = applyAll(declare(outer as object, inner as object));
  const { steps } = planApply(declare(outer as object), applied, { removeData: true });
  expect(steps[0]).toMatchObject({ action: "remove", name: `${ROOT}/db`, removeData: true });
});

it("a rollback restores a directory that an interrupted plan has deleted with its parent", () => {
  const [outer, , inner] = DIRECTORIES.map((path) => ({ type: "directory", path })) as object[];
  const both = declare(outer as object, inner as object);
  const applied = applyAll(both, applyAll(declare(inner as object)));
  const { steps } = planApply(declare(), applied, { removeData: true });
  expect(steps).toMatchObject([{ name: `${ROOT}/db/wal` }, { name: ROOT }]);
  const interrupted = recordStep(applied, steps[0] as PlanStep, { at: 1 });
  expect(planApply(both, interrupted).steps.map(({ action }) => action)).toEqual([
    "keep",
    "create",
  ]);
});

it("a rollback after a failed run-once step does not repeat the earlier one", () => {
  const step = (edition: string) =>
    declare({ type: "container", name: "migrate", image: IMAGE, command: [edition], ...KINDS[1] });
  const applied = applyAll(step("2"), applyAll(step("1")), true);
  expect([step("1"), step("2")].map((one) => isCurrent(planApply(one, applied)))).toEqual([
    true,
    false,
  ]);
});
