import { describe, expect, it } from "vitest";
import {
  at,
  container,
  errorsOf,
  job,
  module,
  podOf,
  reported,
  said,
  templateOf,
} from "./manifests.ts";

const HOME = "/etc/mesh/kometa";
const claims = { [HOME]: "data" };
const directory = (path = HOME) => ({ type: "directory", path });
const file = (name: string, fields: object = {}) => ({
  type: "file",
  path: `${HOME}/${name}`,
  content: "",
  ...fields,
});
const mounting = (source: string, fields: object = {}) =>
  container({ volumes: [{ source, target: "/data", readOnly: true, ...fields }] });

describe("a service", () => {
  const templateWith = (source: string, a: string, b: string) =>
    templateOf(
      module(directory(), file("a", { content: a }), file("b", { content: b }), mounting(source)),
    );

  it.each([HOME, `${HOME}/b`])("that mounts %s restarts when a file there changes", (source) => {
    expect(templateWith(source, "1", "1")).toEqual(templateWith(source, "1", "1"));
    expect(templateWith(source, "1", "2")).not.toEqual(templateWith(source, "1", "1"));
  });

  it("does not restart for another file", () => {
    expect(templateWith(`${HOME}/b`, "2", "1")).toEqual(templateWith(`${HOME}/b`, "1", "1"));
    expect(at(templateOf(module(container())), "metadata")).not.toHaveProperty("annotations");
  });
});

describe("a file", () => {
  const withMode = (mode?: string) => module(directory(), file("a", { mode }), mounting(HOME));

  it.each([
    ["0600", "0640"],
    ["0400", "0440"],
    ["0700", "0740"],
  ])("with the private mode %s is refused, but not with %s", (mode, advised) => {
    expect(errorsOf(withMode(mode))).toEqual(["error kubernetes.file /resources/1/mode"]);
    expect(said(withMode(mode))).toContain(`write mode: "${advised}"`);
    expect(reported(withMode(advised))).toEqual(["kubernetes.file /resources/1/mode"]);
    expect(podOf(withMode(mode), { accept: ["kubernetes.file"] })).toBeDefined();
  });

  it.each([undefined, "0644", "0755"])("with the mode %s needs no note", (mode) => {
    expect(reported(withMode(mode))).toEqual([]);
  });

  it("that no container mounts is a note, whatever its mode", () => {
    const manifest = module(file("a", { mode: "0600" }), container());
    expect(reported(manifest)).toEqual(["kubernetes.file /resources/0/path"]);
  });

  it("in a writable volume has a note that it is read-only", () => {
    const manifest = module(directory(), file("a"), mounting(`${HOME}/a`, { readOnly: false }));
    expect(reported(manifest)).toEqual(["kubernetes.file /resources/2/volumes/0"]);
  });
});

describe("a directory", () => {
  const CACHE = `${HOME}/cache`;

  it("that a container would miss inside its volume is refused, until it is mounted", () => {
    const manifest = module(directory(), directory(CACHE), mounting(HOME));
    expect(errorsOf(manifest, { claims })).toEqual(["error kubernetes.volume /resources/1/path"]);
    expect(said(manifest, { claims })).toContain(`{source: ${CACHE}, target: /data/cache}`);
    const volumes = [
      { source: HOME, target: "/data" },
      { source: CACHE, target: "/data/cache" },
    ];
    const edited = module(directory(), directory(CACHE), container({ volumes }));
    expect(errorsOf(edited, { claims })).toEqual([]);
  });

  it("exists if it has a mounted file", () => {
    const manifest = module(directory(), directory(CACHE), file("cache/a"), mounting(HOME));
    expect(reported(manifest)).toEqual([]);
  });

  it("that no container sees is a note", () => {
    expect(reported(module(directory(), container()))).toEqual([
      "kubernetes.volume /resources/0/path",
    ]);
  });

  it("without a claim hides no other error", () => {
    expect(errorsOf(module(directory(), mounting(HOME, { target: "/a:b" })))).toEqual([
      "error kubernetes.volume /resources/1/volumes/0/source",
      "error kubernetes.volume /resources/1/volumes",
    ]);
  });
});

it.each([
  ["a Job", job({ volumeClaims: [{ claim: "data", target: "/data" }] })],
  ["a module", module(directory(), mounting(HOME))],
])("the note on a claim of %s says that its data must be copied", (_, manifest) => {
  expect(said(manifest, { claims })).toMatch(/PersistentVolumeClaim data .* copy the data/);
});
