// Module hooks with which Node.js loads our TypeScript as it loads any ES module.
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { TsconfigCache, transformSync } from "rolldown/utils";

const tsconfigs = new TsconfigCache();

/** @type {readonly { find: RegExp, replacement: string }[]} */
let aliases = [];

/** @param {typeof aliases} given */
export function register(given) {
  aliases = given;
  registerHooks({ resolve, load });
}

/** @type {import("node:module").ResolveHookSync} */
function resolve(specifier, context, next) {
  // A test that calls `require` asks what a user's program would find.
  if (context.conditions.includes("require")) return next(specifier, context);
  const url = sourceUrl(specifier, context.parentURL);
  return url === undefined ? next(specifier, context) : { url: url.href, shortCircuit: true };
}

/** @type {import("node:module").LoadHookSync} */
function load(url, context, next) {
  if (!url.startsWith("file:") || url.includes("/node_modules/")) return next(url, context);
  const path = fileURLToPath(url);
  if (path.endsWith(".json")) {
    // As in a bundler, the import needs no `type` attribute.
    return { format: "json", source: readFileSync(path), shortCircuit: true };
  }
  if (!/\.tsx?$/.test(path)) return next(url, context);
  return { format: "module", source: compile(path), shortCircuit: true };
}

function sourceUrl(specifier, parentUrl) {
  if (/^\.\.?\/.*\.tsx?$/.test(specifier)) return new URL(specifier, parentUrl);
  const alias = aliases.find(({ find }) => find.test(specifier));
  return alias && pathToFileURL(specifier.replace(alias.find, alias.replacement));
}

/** Vite's compiler, with the options of the nearest tsconfig.json. */
function compile(path) {
  const options = { target: `node${process.versions.node}`, sourcemap: true };
  const { code, map, errors } = transformSync(path, readFileSync(path, "utf8"), options, tsconfigs);
  if (errors.length > 0) throw new SyntaxError(errors.map(({ message }) => message).join("\n"));
  const json = JSON.stringify({ ...map, sourcesContent: undefined });
  const base64 = Buffer.from(json).toString("base64");
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${base64}`;
}
