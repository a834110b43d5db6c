// With `declaration: true`, the compiler must write down the type of each exported value. These
// tests export every value that a program can reach from an entry, and compile that program.
// MESH_TEST_CHECKOUT names another built checkout.
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ts from "typescript";
import { afterAll, beforeAll, expect, it } from "vitest";
import { listWorkspaces } from "../checks/source-tree.mjs";
import { root } from "../child-process.mjs";

const checkout = process.env.MESH_TEST_CHECKOUT ?? root;
const packages = listWorkspaces(checkout).filter(
  ({ folder, manifest }) => folder.startsWith("packages/") && !manifest.private,
);
const entries: string[] = packages.flatMap(({ manifest }) =>
  Object.keys(manifest.exports)
    .filter((path) => !path.endsWith(".json"))
    .map((path) => `${manifest.name}${path.slice(1)}`),
);

const OPTIONS: ts.CompilerOptions = {
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2022,
  lib: ["lib.es2023.d.ts"],
  types: [],
  strict: true,
  declaration: true,
  skipLibCheck: true,
};

/** `result(f, 0)` is the result of the last signature of `f`, and 1 selects the one before it. */
const ACCESSORS = `
declare function field<T, K extends string>(of: T, name: K):
  T extends unknown ? (K extends keyof T ? T[K] : never) : never;
declare function item<T>(of: T):
  T extends Iterable<infer Item> | AsyncIterable<infer Item> ? Item : T[keyof T];
declare function result<T, N extends 0 | 1 | 2 | 3>(of: T, signature: N): T extends {
  (...values: any): infer D;
  (...values: any): infer C; (...values: any): infer B; (...values: any): infer A;
} ? Awaited<[A, B, C, D][N]> : never;
declare function instance<T>(of: T): T extends abstract new (...values: any) => infer R ? R : never;
`;

const HELP =
  "declare the type as an alias, which the compiler inlines, or export it from the entry";

let project: string;

// The packages are copied, because the compiler may name any file that is outside node_modules.
beforeAll(() => {
  project = mkdtempSync(join(tmpdir(), "mesh-declarations-"));
  for (const { folder, manifest } of packages) {
    for (const name of ["package.json", "dist"]) {
      const copy = join(project, "app/node_modules", manifest.name, name);
      cpSync(join(checkout, folder, name), copy, { recursive: true });
    }
  }
  symlinkSync(join(checkout, "node_modules"), join(project, "node_modules"));
});

afterAll(() => rmSync(project, { recursive: true }));

it.each(entries.flatMap((entry) => ["mts", "cts"].map((extension) => ({ entry, extension }))))(
  "a .$extension file that imports only $entry can export whatever it gets",
  ({ entry, extension }) => {
    const seen = new Set<string>();
    const problems: string[] = [];
    for (let values = rootsOf(entry); values.length > 0;) {
      const lines = values.map((value, index) => `export const value${index} = ${value};`);
      const source = [...lines, `import * as entry from "${entry}";`, ACCESSORS].join("\n");
      const { program, file, checker } = compile(source, extension);
      for (const { start = 0, messageText } of ts.getPreEmitDiagnostics(program, file)) {
        const value = values[file.getLineAndCharacterOfPosition(start).line];
        problems.push(`${value}: ${ts.flattenDiagnosticMessageText(messageText, " ")}`);
      }
      const next = values.flatMap((value, index) => {
        const [declaration] = (file.statements[index] as ts.VariableStatement).declarationList
          .declarations;
        return stepsFrom(value, checker.getTypeAtLocation(declaration as ts.Node), checker, seen);
      });
      values = [...new Set(next)];
    }
    expect(problems, HELP).toEqual([]);
    expect(seen.size).toBeGreaterThan(0);
  },
);

it.each(entries.filter((entry) => !entry.endsWith("/testing")))(
  "the declarations of %s load no optional peer",
  (entry) => {
    const peers = packages.flatMap(({ manifest }) =>
      Object.keys(manifest.peerDependenciesMeta ?? {}),
    );
    const { program } = compile(`import "${entry}";`, "mts");
    const paths = program.getSourceFiles().map(({ fileName }) => fileName);
    const isLoaded = (peer) => paths.some((path) => path.includes(`/${peer}/`));
    expect(peers).toContain("fast-check");
    expect(peers.filter(isLoaded)).toEqual([]);
  },
);

const parsed = new Map<string, ts.SourceFile | undefined>();

function compile(source: string, extension: string) {
  const path = join(project, `app/program.${extension}`);
  writeFileSync(path, source);
  const host = ts.createCompilerHost(OPTIONS);
  const parse = host.getSourceFile;
  host.getSourceFile = (name, options) => {
    if (name === path || !parsed.has(name)) parsed.set(name, parse(name, options));
    return parsed.get(name);
  };
  const program = ts.createProgram([path], OPTIONS, host);
  const file = program.getSourceFile(path) as ts.SourceFile;
  return { program, file, checker: program.getTypeChecker() };
}

/** The entry's values, and a value of each of its types, such as the context of a handler. */
function rootsOf(entry: string): string[] {
  const { file, checker } = compile(`import * as entry from "${entry}";`, "mts");
  const { moduleSpecifier } = file.statements[0] as ts.ImportDeclaration;
  const module = checker.getSymbolAtLocation(moduleSpecifier) as ts.Symbol;
  return checker.getExportsOfModule(module).map((exported) => {
    const isAlias = exported.flags & ts.SymbolFlags.Alias;
    const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & ts.SymbolFlags.Value) return `entry.${exported.name}`;
    const [declaration] = symbol.declarations ?? [];
    const { typeParameters = [] } = declaration as ts.InterfaceDeclaration;
    const required = typeParameters.filter((parameter) => !parameter.default).map(() => "any");
    return `(0 as any as entry.${exported.name}${required.length > 0 ? `<${required}>` : ""})`;
  });
}

/** The expressions that read a field of the value, call it, construct it or iterate over it. */
function stepsFrom(value: string, type: ts.Type, checker: ts.TypeChecker, seen: Set<string>) {
  if (type.isUnion()) return type.types.flatMap((one) => stepsFrom(value, one, checker, seen));
  if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return [];
  const typeName = checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation);
  if (seen.has(typeName)) return [];
  seen.add(typeName);
  const fields = type
    .getProperties()
    .filter(isOurs)
    .map((field) => checker.symbolToString(field));
  const signatures = isOurs(type.symbol) || type.isIntersection() ? type.getCallSignatures() : [];
  const isIterable = type
    .getProperties()
    .some((field) => /^\[Symbol\.(async)?iterator]$/i.test(checker.symbolToString(field)));
  return [
    ...fields
      .filter((name) => !name.startsWith("["))
      .map((name) => `field(${value}, "${name.replaceAll('"', "")}")`),
    ...signatures.map((_, index) => `result(${value}, ${index})`),
    ...(type.getConstructSignatures().length > 0 ? [`instance(${value})`] : []),
    ...(isIterable || type.getStringIndexType() ? [`item(${value})`] : []),
  ];
}

const isOurs = (symbol: ts.Symbol | undefined) =>
  symbol?.declarations?.some((node) =>
    node.getSourceFile().fileName.includes("/app/node_modules/"),
  );
