// What a run of `npm test` has not checked, with the command that does.
import { basename } from "node:path";
import { isData, listFiles } from "./checks/source-tree.mjs";
import { readResults } from "./results.mjs";
import { type Selection, SUITES } from "./suites.ts";

/** `names` are the arguments of the run. A run of single files leaves out nothing unexpected. */
export function describeLeftOut(
  root: string,
  names: readonly string[],
  { folders, files }: Pick<Selection, "folders" | "files">,
): string {
  if (files.length > 0) return "";
  const isWhole = names.length === 0;
  const tests = (isWhole ? [""] : folders)
    .flatMap((folder): string[] => listFiles(root, folder))
    .filter((path) => path.endsWith(".test.ts") && !isData(path));
  const slow = folders.flatMap((folder) => {
    const results: { path: string }[] | undefined = readResults(root, folder, SUITES.quick.name);
    const isLeftOut = (file: string): boolean =>
      results?.every(({ path }) => path !== file) ?? false;
    return tests.filter((path) => path.startsWith(`${folder}/test/`) && isLeftOut(path));
  });
  const system = tests.filter((path) => path.includes("/system/"));
  const line = (paths: readonly string[], suite: "slow" | "system"): readonly string[] => {
    const owners = folders.filter((folder) => paths.some((path) => path.startsWith(`${folder}/`)));
    const args = isWhole ? "" : ` -- ${owners.map((folder) => basename(folder)).join(" ")}`;
    const count = `${paths.length} ${suite} ${paths.length === 1 ? "file" : "files"}`;
    return paths.length === 0 ? [] : [`Left out: ${count}; run npm run test:${suite}${args}`];
  };
  return [
    ...line(slow, "slow"),
    ...(isWhole ? [] : slow.map((path) => `       ${path}`)),
    ...line(system, "system"),
    ...(isWhole ? [] : ["Left out: the linter, types and other static checks; run npm test"]),
    "",
  ].join("\n");
}
