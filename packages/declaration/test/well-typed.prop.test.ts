import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  compareManifests,
  emptyAppliedState,
  isCurrent,
  type Manifest,
  parseManifest,
  planApply,
  recordStep,
  renderDeclaration,
  scheduleFromManifest,
} from "../src/index.ts";
import { KNOWN_KEYS } from "../src/shape/manifest-schema.ts";
import { cronJobManifests, jobManifests, manifests, moduleManifests } from "../src/testing.ts";
import { formatManifestYaml, parseManifestYaml } from "../src/yaml.ts";

type Path = readonly string[];

/** Every function that takes a manifest, with its result passed on to the next. */
const USES: Readonly<Record<string, (manifest: Manifest, original: Manifest) => unknown>> = {
  parse: (manifest) => parseManifest(manifest),
  format: (manifest) => parseManifestYaml(formatManifestYaml(manifest)),
  compare: (manifest, original) => [
    compareManifests(manifest, original).changes,
    compareManifests(original, manifest).changes,
  ],
  use(manifest) {
    if (manifest.kind === "Job") return undefined;
    if (manifest.kind === "CronJob") return scheduleFromManifest(manifest);
    const declaration = renderDeclaration([manifest], { node: "a", generation: 1 });
    const { steps } = planApply(declaration, emptyAppliedState(), { removeData: undefined });
    const applied = steps.reduce(
      (state, step) => recordStep(state, step, { at: 0 }),
      emptyAppliedState(),
    );
    return [declaration, isCurrent(planApply(declaration, applied))];
  },
};

it("a frozen manifest whose absent fields are undefined gives the same results", async () => {
  await fc.assert(
    fc.property(manifests(), (manifest) => {
      for (const use of Object.values(USES)) {
        expect(use(spelledOut(manifest) as Manifest, manifest)).toEqual(use(manifest, manifest));
      }
    }),
  );
});

it("any string or number in a field is accepted, or refused with the field's name", async () => {
  const strings = fc.constantFrom("", " ", "A b", "@daily", "-1", "\0", "x".repeat(5000));
  const numbers = fc.constantFrom(-1, 0, 0.5, 2 ** 53, Number.NaN, Infinity);
  await fc.assert(
    fc.property(manifests(), strings, numbers, (manifest, text, number) => {
      for (const [path, value] of leavesOf(manifest)) {
        const field = path.findLast((key) => !/^\d+$/.test(key)) ?? "";
        // These are unions of literals, which select the other fields.
        if (field === "kind" || field === "type" || typeof value === "boolean") continue;
        const changed = withValue(manifest, path, typeof value === "string" ? text : number);
        for (const [name, use] of Object.entries(USES)) {
          const refusal = refusalOf(() => use(changed as Manifest, manifest));
          if (refusal !== undefined) expect(refusal, `${name} ${path}`).toContain(field);
        }
      }
    }),
    { numRuns: Number(process.env.FC_RUNS ?? 12) },
  );
});

it("a module that was written in code is refused with the path of its mistake", () => {
  const resources = [{ type: "container", name: "web", image: "web@latest" }] as const;
  const module = { kind: "Module", module: "web", version: 1, resources } as const;
  expect(() => renderDeclaration([module], { node: "a", generation: 1 })).toThrow(
    "/0/resources/0/image: ",
  );
});

it("the previous manifest of a comparison is valid, and equivalent to the one given", async () => {
  const pairs = [jobManifests(), cronJobManifests(), moduleManifests(fc.constant("web"))].map(
    (one: fc.Arbitrary<Manifest>) => fc.tuple(one, one),
  );
  await fc.assert(
    fc.property(fc.oneof(...pairs), ([before, after]) => {
      const aligned = parseManifest(compareManifests(before, after).before);
      expect(compareManifests(before, aligned).changes).toEqual([]);
    }),
  );
});

function refusalOf(call: () => unknown): string | undefined {
  try {
    call();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** A frozen copy, in which each map has every field of the first shape that fits it. */
function spelledOut(value: unknown, key = ""): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return Object.freeze(value.map((item) => spelledOut(item)));
  if (key === "environment") return Object.freeze({ ...value });
  const shape = [...KNOWN_KEYS.values()].find((known) =>
    Object.keys(value).every((name) => known.includes(name)),
  );
  const fields = (shape ?? []).map((name) => [name, spelledOut(Object(value)[name], name)]);
  return Object.freeze(Object.fromEntries(fields));
}

function leavesOf(value: unknown, path: Path = []): readonly (readonly [Path, unknown])[] {
  if (typeof value !== "object" || value === null) return [[path, value]];
  return Object.entries(value).flatMap(([key, child]) => leavesOf(child, [...path, key]));
}

function withValue(value: unknown, [key, ...rest]: Path, leaf: unknown): unknown {
  if (key === undefined) return leaf;
  const copy = Array.isArray(value) ? [...value] : { ...Object(value) };
  return Object.assign(copy, { [key]: withValue(copy[key], rest, leaf) });
}
