// `npm run types:src`: type-checks the sources, without the tests. `tsc` would check a pure package
// again in every project that imports it; here each file is checked once, in the first project.
import { createRequire } from "node:module";
import { dirname, relative, resolve, sep } from "node:path";
import { isWorkspaceSource } from "./checks/source-tree.mjs";

const ts = createRequire(import.meta.url)("typescript");

/** The pure packages come first, because their project has the fewest globals. */
const projects = [
  "packages/config/tsconfig.pure.json",
  "packages/dashboard/tsconfig.json",
  "tsconfig.json",
  "scripts/tsconfig.json",
];

function isSource(file) {
  const path = relative(".", file).replaceAll(sep, "/");
  return isWorkspaceSource(path) || /^scripts\/(?!test\/|.*\.config\.ts$)/.test(path);
}

const declarations = new Map();

/** A compiler host that parses each declaration file once for all projects. */
function createHost(options) {
  const host = ts.createCompilerHost(options);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseForTypeErrors;
  const parse = host.getSourceFile;
  host.getSourceFile = (path, ...rest) => {
    const file = declarations.get(path) ?? parse(path, ...rest);
    if (file?.isDeclarationFile) declarations.set(path, file);
    return file;
  };
  return host;
}

const checked = new Set();

function diagnosticsOf(project) {
  const { config, error } = ts.readConfigFile(project, ts.sys.readFile);
  if (error !== undefined) return [error];
  const path = resolve(project);
  const parsed = ts.parseJsonConfigFileContent(config, ts.sys, dirname(path), undefined, path);
  const { options, fileNames, errors } = parsed;
  const roots = fileNames.filter((name) => isSource(name) && !checked.has(name));
  const program = ts.createProgram(roots, options, createHost(options));
  const files = program.getSourceFiles().filter(({ fileName }) => !checked.has(fileName));
  for (const { fileName } of files) checked.add(fileName);
  return [
    ...errors,
    ...program.getOptionsDiagnostics(),
    ...program.getGlobalDiagnostics(),
    ...files.flatMap((file) => program.getSyntacticDiagnostics(file)),
    ...files.flatMap((file) => program.getSemanticDiagnostics(file)),
  ];
}

const diagnostics = projects.flatMap(diagnosticsOf);
process.stdout.write(ts.formatDiagnostics(diagnostics, ts.createCompilerHost({})));
process.exitCode = diagnostics.length === 0 ? 0 : 1;
