import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import builds from "../../../src/engine/docker/init-builds.json" with { type: "json" };
import { commandLineOf, initFor, needsInit } from "../../../src/engine/docker/podman-init.ts";

it("the init was built from its current source, by `npm run build:init`", () => {
  const source = readFileSync(new URL("../../../init/mesh-init.c", import.meta.url));
  expect(builds.sourceSha256).toBe(createHash("sha256").update(source).digest("hex"));
  expect(String(source), "release:scope would change the hash").not.toContain("@mesh");
});

it("an architecture without an init gets an error that names the others", () => {
  expect(() => initFor("arm")).toThrow(/on Podman on arm: set imagesWithoutInit .* arm64, .*x64$/);
});

it.each([
  ["docker.io/library/alpine:3", [], true],
  ["docker.io/library/alpine:3", "all", false],
  ["docker.io/library/alpine:3", ["busybox", "alpine"], false],
  ["alpine", ["index.docker.io/library/alpine"], false],
  [`ghcr.io/shop/app:1@sha256:${"a".repeat(64)}`, ["GHCR.io/shop/app"], false],
  ["localhost:5000/app:1", ["localhost:5000/app"], false],
  ["localhost:5000/app:1", ["localhost:5001/app", "app"], true],
  ["ghcr.io/shop/app-2:1", ["ghcr.io/shop/app", "ghcr.io/shop"], true],
] as const)("%s, with imagesWithoutInit %j, needs the init: %s", (image, listed, expected) => {
  expect(needsInit({ image, labels: {} }, { host: "h", imagesWithoutInit: listed })).toBe(expected);
});

const image = { Entrypoint: ["entry"], Cmd: ["default"] };

it.each([
  [{}, image, ["entry", "default"]],
  [{ command: [] }, image, ["entry", "default"]],
  [{ command: ["a"] }, image, ["entry", "a"]],
  [{ entrypoint: ["own"] }, image, ["own"]],
  [{ entrypoint: ["own"], command: ["a"] }, image, ["own", "a"]],
  [{ entrypoint: [], command: ["a"] }, image, ["a"]],
  [{}, { Entrypoint: [""], Cmd: ["default"] }, ["default"]],
  [{}, { Entrypoint: null, Cmd: null }, []],
])("the command line of %j in the image %j is %j", (spec, config, expected) => {
  expect(commandLineOf(spec, config)).toEqual(expected);
});
