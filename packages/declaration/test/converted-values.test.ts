import { describe, expect, it } from "vitest";
import { compareManifests, parseManifest, parseQuantity, safeParseManifest } from "../src/index.ts";
import { parseManifestYaml } from "../src/yaml.ts";
import { container, IMAGE, moduleOf } from "./manifests.ts";
import { accepts } from "./schema-check.ts";

const job = (resources: object): object => ({ name: "a", image: IMAGE, resources });
const cronJob = (fields: object): object => ({
  name: "a",
  schedule: "0 9 * * *",
  jobTemplate: { image: IMAGE },
  ...fields,
});

function codesOf(value: unknown): readonly string[] {
  const result = safeParseManifest(value);
  return result.ok ? [] : result.diagnostics.map(({ code }) => code);
}

describe("a quantity that is a number", () => {
  it("is refused as memory if it is too little for a container", () => {
    expect(safeParseManifest(job({ memory: 512 }))).toMatchObject({
      diagnostics: [{ code: "quantity.type", help: expect.stringContaining("write 512Mi") }],
    });
    expect(() => parseQuantity(512, "memory")).toThrow("needs a suffix");
  });

  it.each([
    ["a Job", job],
    ["a Job's limits", (limits: object) => job({ limits })],
    ["a CronJob", (resources: object) => cronJob({ jobTemplate: { image: IMAGE, resources } })],
    ["a module", (resources: object) => moduleOf(container({ resources }))],
  ])("becomes a string in %s, and the JSON Schema accepts it", (_, build) => {
    const written = build(Object.freeze({ cpu: 0.5, memory: 268_435_456 }));
    const quoted = build({ cpu: "0.5", memory: "268435456" });
    expect(parseManifest(written)).toEqual(parseManifest(quoted));
    expect(accepts("manifest.json")(written)).toBe(true);
    const json = JSON.stringify(written).replace("0.5", "0.50");
    expect(JSON.stringify(parseManifestYaml(json).manifest)).toContain('"cpu":"0.50"');
  });

  it.each(["1", "1.0", "0.50", ".5", "5e-1"])("keeps the digits of cpu: %s", (cpu) => {
    const { manifest } = parseManifestYaml(`name: a\nimage: ${IMAGE}\nresources:\n  cpu: ${cpu}\n`);
    expect(manifest).toMatchObject({ resources: { cpu } });
  });

  it.each([
    [0, "quantity.zero"],
    [-1, "quantity.negative"],
    [0.0001, "quantity.precision"],
    [1e21, "quantity.too-large"],
    [true, "quantity.type"],
  ])("cpu: %s is %s", (cpu, code) => {
    expect(codesOf(job({ cpu }))).toEqual([code]);
  });

  it("is not converted in the environment", () => {
    expect(codesOf({ name: "a", image: IMAGE, environment: { cpu: 1 } })).toHaveLength(1);
  });

  it("is read by parseQuantity", () => {
    expect(parseQuantity(0.5, "cpu").millicores).toBe(500);
  });
});

describe("a time", () => {
  const text = "2027-03-02T10:30:00+01:00[Europe/Belgrade]";
  const zoned = Temporal.ZonedDateTime.from(text);
  const times = [zoned, zoned.toInstant(), new Date(zoned.epochMilliseconds)];

  it.each(times)("%s becomes text as startAt and endAt", (at) => {
    const iso = "2027-03-02T09:30:00.000Z";
    expect(parseManifest(cronJob({ startAt: at }))).toMatchObject({ startAt: iso });
    expect(parseManifest(cronJob({ endAt: at }))).toMatchObject({ endAt: iso });
  });

  it("an invalid Date is an invalid instant", () => {
    expect(codesOf(cronJob({ startAt: new Date(Number.NaN) }))).toEqual(["timing.date"]);
  });

  it("the text of a ZonedDateTime is valid, and equals its instant", () => {
    const written = cronJob({ startAt: text, everyDays: 2, timezone: "Europe/Belgrade" });
    expect(accepts("cronjob.json")(written)).toBe(true);
    const other = parseManifest({ ...written, startAt: zoned });
    expect(compareManifests(parseManifest(written), other).changes).toEqual([]);
  });

  it.each(times)("%s is a valid now", (now) => {
    const yaml = JSON.stringify(cronJob({ endAt: "2027-03-01T00:00Z" }));
    expect(parseManifestYaml(yaml, { now }).diagnostics).toMatchObject([{ code: "timing.never" }]);
  });
});
