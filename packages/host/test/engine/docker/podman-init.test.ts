import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import builds from "../../../src/engine/docker/init-builds.json" with { type: "json" };
import { commandLineOf, initFor } from "../../../src/engine/docker/podman-init.ts";

it("the init was built from its current source, by `npm run build:init`", () => {
  const source = readFileSync(new URL("../../../init/mesh-init.c", import.meta.url));
  expect(builds.sourceSha256).toBe(createHash("sha256").update(source).digest("hex"));
});

it("an architecture without an init gets an error that names the others", () => {
  expect(() => initFor("arm")).toThrow(/on Podman on arm: use Docker, or .* arm64, .*x64$/);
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
