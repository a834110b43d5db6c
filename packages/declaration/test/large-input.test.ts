import { expect, it } from "vitest";
import { checkBound, renderDeclaration, safeParseManifest } from "../src/index.ts";
import { parseManifestYaml } from "../src/yaml.ts";
import { BOUND } from "./host-bound.ts";
import { IMAGE } from "./manifests.ts";

const IMAGE_OF_DASHES = `${"a".repeat(40)}${"-".repeat(900)}!`;

it("pathological input is rejected within the time limit", () => {
  const long = (piece: string) => piece.repeat(Math.floor((256 * 1024) / piece.length));
  for (const piece of [
    "[",
    "{",
    "a: ",
    "- ",
    "&a ",
    "*a ",
    "? ",
    "!!a ",
    "'",
    '"',
    "|\n",
    "#\n",
    ":\n",
  ]) {
    expect(parseManifestYaml(long(piece)).manifest).toBeUndefined();
  }
  const image = `a/${"a-".repeat(400)}`;
  expect(safeParseManifest({ name: "a", image }).ok).toBe(false);
  expect(safeParseManifest({ name: "a", image: IMAGE_OF_DASHES }).ok).toBe(false);
});

it("a map that is shared at every level costs a bounded time", () => {
  let shared: object = {};
  for (let level = 0; level < 30; level++) shared = { a: shared, b: shared };
  expect(safeParseManifest({ name: "report", image: IMAGE, environment: shared })).toMatchObject({
    ok: false,
    diagnostics: [{ code: "shape.too-large", pointer: "" }],
  });
});

it("half a million wrong items are refused by the first (R7)", () => {
  const declaration = renderDeclaration([], { node: "ams-1", generation: 1 });
  const sent = { ...declaration, modules: new Array(520_000).fill(0) };
  expect(checkBound(sent, BOUND).map(({ pointer }) => pointer)).toEqual(["/modules/0"]);
});
