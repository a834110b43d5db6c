import { expect, it } from "vitest";
import { safeParseManifest } from "../src/index.ts";
import { container, DIRECTORY, moduleOf } from "./manifests.ts";

const file = { type: "file", path: `${DIRECTORY.path}/db.conf`, content: "x" };
const mounting = (source: string, isStep = true) =>
  container({ "run-once": isStep, volumes: [{ source, target: "/config" }] });
const early = moduleOf(DIRECTORY, mounting(DIRECTORY.path), file);

it("a run-once step before a file in a directory that it mounts is an error", () => {
  expect(safeParseManifest(early)).toMatchObject({
    ok: false,
    diagnostics: [{ code: "run.before-file", severity: "error", pointer: "/resources/1/name" }],
  });
});

it.each([
  ["a step after the file", [file, mounting(DIRECTORY.path)]],
  ["a step that mounts the file itself", [mounting(file.path), file]],
  ["a step that mounts another directory", [mounting(`${DIRECTORY.path}/data`), file]],
  ["a service", [mounting(DIRECTORY.path, false), file]],
])("%s is accepted without a warning", (_, resources) => {
  const parsed = safeParseManifest(moduleOf(DIRECTORY, ...resources));
  expect(parsed).toMatchObject({ ok: true, warnings: [] });
});
