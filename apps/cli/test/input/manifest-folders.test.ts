import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { findManifestFiles } from "../../src/input/manifest-folders.ts";
import { surroundings, temporaryFolder } from "../support/mesh.ts";

/** Creates files, and links written as `path -> target`. Returns the search of those. */
function tree(...entries: string[]) {
  const { path: root, remove } = temporaryFolder();
  onTestFinished(remove);
  for (const entry of entries) {
    const [path = "", target] = entry.split(" -> ");
    mkdirSync(dirname(join(root, path)), { recursive: true });
    if (target === undefined) writeFileSync(join(root, path), "");
    else symlinkSync(target, join(root, path));
  }
  return (given: string[], prune = false) =>
    findManifestFiles(given, surroundings({ workingDirectory: root }), { prune });
}

it.each([
  [
    "subfolders",
    ["git/b.yaml", "git/a/b/c.json", "git/a/notes.txt"],
    ["git/a/b/c.json", "git/b.yaml"],
  ],
  [
    "no hidden folder",
    ["git/a.yaml", "git/.github/ci.yml", "git/sub/node_modules/x/package.json"],
    ["git/a.yaml"],
  ],
  ["a linked folder", ["shared/a.yaml", "git/link -> ../shared"], ["git/link/a.yaml"]],
  ["a file once", ["git/a/x.yaml", "git/b -> a", "git/y.yaml -> a/x.yaml"], ["git/a/x.yaml"]],
  [
    "no link back to a folder above",
    ["git/a/x.yaml", "git/a/top -> ..", "git/here -> .", "git/up -> ..", "other.yaml"],
    ["git/a/x.yaml"],
  ],
  [
    "two folders that link to each other",
    ["git/a -> ../a", "a/x.yaml", "a/b -> ../b", "b/y.yaml", "b/a -> ../a"],
    ["git/a/b/y.yaml", "git/a/x.yaml"],
  ],
  [
    "a Kubernetes volume",
    [
      "git/..2027_01_05/a.yaml",
      "git/..2027_01_05/db/b.yaml",
      "git/..2027_01_04/old.yaml",
      "git/..data -> ..2027_01_05",
      "git/a.yaml -> ..data/a.yaml",
      "git/db -> ..data/db",
    ],
    ["git/a.yaml", "git/db/b.yaml"],
  ],
])("a folder's search finds %s", async (_, entries, found) => {
  expect(await tree(...entries)(["git"], true)).toEqual(found);
});

it("a subfolder may be given beside its parent, and a hidden one by name", async () => {
  const find = tree("git/a.yaml", "git/db/b.yaml", "git/.ops/c.yaml");
  expect(await find(["git", "git/db", "git/a.yaml", "git/.ops"])).toEqual([
    "git/a.yaml",
    "git/db/b.yaml",
    "git/.ops/c.yaml",
  ]);
});

it("a broken link that may be a folder stops only a prune", async () => {
  const find = tree("git/a.yaml", "git/db -> ../absent", "git/README.md -> ../absent.md");
  expect(await find(["git"])).toEqual(["git/a.yaml"]);
  await expect(find(["git"], true)).rejects.toThrow("git/db is a broken link");
});
