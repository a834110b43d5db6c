// What package.json files and the lock file say: version ranges, declared imports, no host names.
import { existsSync } from "node:fs";
import { builtinModules } from "node:module";
import { join } from "node:path";
import { ts } from "./compiler.mjs";
import {
  isCode,
  isData,
  isTest,
  isWorkspaceSource,
  listFiles,
  listWorkspaces,
  parseSource,
  problemAt,
  readManifest,
  readText,
  walk,
  workspaceOf,
} from "./source-tree.mjs";

const exact = /^\d+\.\d+\.\d+(-[\w.]+)?$/;
const builtins = new Set(builtinModules);

export function checkManifests(root) {
  const locks = ["package-lock.json", "docs/package-lock.json"];
  return [
    ...versionProblems(root),
    ...importProblems(root),
    ...locks.flatMap((path) => lockProblems(root, path)),
  ];
}

/**
 * What a user installs is a caret range, so that a project shares one copy and gets fixes, and
 * tools are pinned. A dependency among ourselves starts at the version that is here.
 */
function versionProblems(root) {
  const own = new Map(
    listWorkspaces(root).map(({ manifest }) => [manifest.name, manifest.version]),
  );
  const all = [{ folder: "", manifest: readManifest(root, "") ?? {} }, ...listWorkspaces(root)];
  return all.flatMap(({ folder, manifest }) => {
    const path = folder === "" ? "package.json" : `${folder}/package.json`;
    const messages = [
      ...wrongVersions({ ...manifest.dependencies, ...manifest.optionalDependencies }, "^", own),
      ...wrongVersions(manifest.devDependencies ?? {}, "", own),
      ...blockingPeers(manifest),
    ];
    return messages.map((message) => ({ path, line: 1, message }));
  });
}

function wrongVersions(dependencies, prefix, own) {
  return Object.entries(dependencies).flatMap(([name, wanted]) => {
    const range = wanted.replace(/^npm:.+@/, "");
    const version = range.slice(prefix.length);
    if (!range.startsWith(prefix) || !exact.test(version)) {
      return [`${name} ${wanted} is not ${prefix === "" ? "an exact version" : "a caret range"}`];
    }
    const here = own.get(name) ?? version;
    return here === version ? [] : [`${name} is ${wanted}; here it is ${here}`];
  });
}

/**
 * npm refuses to install beside a version outside an optional peer's range, even if the project
 * never uses that peer. Only `*` also accepts prereleases.
 */
function blockingPeers({ peerDependencies = {}, peerDependenciesMeta = {} }) {
  return Object.entries(peerDependenciesMeta)
    .filter(([name, { optional }]) => optional && peerDependencies[name] !== "*")
    .map(([name]) => `the optional peer ${name} must have the range *`);
}

/** Source imports what its package.json names; tests may also use the root's tools. */
function importProblems(root) {
  const rootTools = Object.keys(readManifest(root, "")?.devDependencies ?? {});
  const workspaces = listWorkspaces(root);
  const manifests = new Map(workspaces.map(({ folder, manifest }) => [folder, manifest]));
  // A package whose entry is its source has no build of its own: it is bundled into its users.
  const bundled = workspaces
    .filter(({ manifest }) => String(manifest.exports?.["."]).endsWith(".ts"))
    .map(({ manifest }) => manifest.name);
  return listFiles(root)
    .filter((path) => isCode(path) && !isData(path) && manifests.has(workspaceOf(path)))
    .flatMap((path) => {
      const manifest = manifests.get(workspaceOf(path));
      const declared = new Set([
        manifest.name,
        ...Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies }),
        ...Object.keys(manifest.devDependencies ?? {}).filter(
          // A program bundles its development dependencies.
          (name) => !isWorkspaceSource(path) || bundled.includes(name) || "bin" in manifest,
        ),
        ...(isTest(path) || !isWorkspaceSource(path) ? rootTools : []),
      ]);
      return undeclaredImports(path, readText(root, path), declared);
    });
}

function undeclaredImports(path, text, declared) {
  const source = parseSource(path, text);
  const problems = [];
  walk(source, (node) => {
    const specifier = importedName(node);
    if (specifier === undefined || /^[./]/.test(specifier)) return;
    if (specifier.startsWith("node:") || builtins.has(specifier)) return;
    const name = /^(@[^/]+\/)?[^/]+/.exec(specifier)?.[0];
    if (declared.has(name)) return;
    problems.push(problemAt(source, node, `imports ${name}, which its package.json does not name`));
  });
  return problems;
}

function importedName(node) {
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) {
    const specifier = node.moduleSpecifier;
    return specifier !== undefined && ts.isStringLiteral(specifier) ? specifier.text : undefined;
  }
  const isDynamic =
    ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword;
  const argument = isDynamic ? node.arguments[0] : undefined;
  return argument !== undefined && ts.isStringLiteral(argument) ? argument.text : undefined;
}

/** The lock file works with whatever registry a machine is set up for. */
function lockProblems(root, path) {
  if (!existsSync(join(root, path))) return [];
  const lines = readText(root, path).split("\n");
  return lines.flatMap((line, index) =>
    /"resolved": "https?:/.test(line)
      ? [{ path, line: index + 1, message: "the lock file names a registry host" }]
      : [],
  );
}
