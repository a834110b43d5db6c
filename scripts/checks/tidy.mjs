// The measurable rules of style: file names, folder sizes, line width, forms to avoid.
import { basename, dirname } from "node:path";
import { ts } from "./compiler.mjs";
import {
  isCode,
  isData,
  isPackageSource,
  isTest,
  isWorkspaceSource,
  listFiles,
  parseSource,
  problemAt,
  readText,
  walk,
} from "./source-tree.mjs";

const maxColumns = 100;
const maxFilesInFolder = 30;
const scope = "@mesh";

const kebab = /^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9]+(-[a-z0-9]+)*)*$/;
const knownNames = /^(README|CONTRIBUTING|CHANGELOG|LICENSE|Dockerfile)(\.md)?$/;
const vagueNames = new Set(["utils", "util", "helpers", "helper", "common", "types", "misc"]);
const unfinished = new RegExp(
  `\\b(${["TO", "FIX", "X"].join("|")})(?:DO|ME|XX)\\b|\\bHA${"CK"}\\b`,
);
/** The id of a rule, such as D9 or C7a. No group has 20 rules, so J60 is something else. */
const ruleId = /\b[ACDJRS]1?\d[a-z]?\b/;
/** Classes that are not errors: one hides a field from copies and JSON; Nest needs the other. */
const classAllowedIn = ["packages/cron/src/model/expression.ts", "packages/nestjs/src/module.ts"];
const testers = new Set(["it", "test", "describe", "suite"]);

/** Everything in the workspaces and scripts that breaks a rule of names or forms. */
export function checkTidy(root) {
  const files = listFiles(root).filter((path) => /^(packages|apps|scripts|docs)\//.test(path));
  const problems = files
    .filter((path) => !isData(path))
    .flatMap((path) => [
      ...nameProblems(path),
      ...(isCode(path) ? codeProblems(path, readText(root, path)) : []),
    ]);
  return [...problems, ...folderProblems(files.filter(isWorkspaceSource))];
}

function folderProblems(sources) {
  return [...Map.groupBy(sources, (path) => dirname(path))]
    .filter(([, { length }]) => length > maxFilesInFolder)
    .map(([path, { length }]) => {
      const message = `${length} files; at most ${maxFilesInFolder}: split the folder by role`;
      return { path, line: 1, message };
    });
}

function nameProblems(path) {
  const problems = [];
  // systemd requires the @ in the name of a template unit.
  const name = basename(path).replace(/@\.service$/, ".service");
  const folders = dirname(path).split("/");
  if (!kebab.test(name.replace(/^\./, "")) && !knownNames.test(name)) {
    problems.push("the file's name is not in kebab-case");
  }
  const odd = folders.find((folder) => !kebab.test(folder.replace(/^\./, "")));
  if (odd !== undefined) problems.push(`the folder's name ${odd} is not in kebab-case`);
  const vague = [...folders, name.split(".")[0]].find((part) => vagueNames.has(part));
  if (vague !== undefined && isCode(path)) {
    problems.push(`${vague} says nothing: name the file after its idea`);
  }
  return problems.map((message) => ({ path, line: 1, message }));
}

export function codeProblems(path, text) {
  const source = parseSource(path, text);
  const lines = text.split("\n");
  const problems = lineProblems(path, lines);
  const rules = rulesFor(path);
  walk(source, (node) => {
    for (const rule of rules) {
      const message = rule(node);
      if (message !== undefined) problems.push(problemAt(source, node, message));
    }
  });
  return problems;
}

function lineProblems(path, lines) {
  return lines.flatMap((line, index) => {
    const at = { path, line: index + 1 };
    const found = [];
    // A test pins a message as a whole; the formatter breaks everything but such a literal.
    if (line.length > maxColumns && columnsOf(line) > maxColumns && !isTest(path)) {
      found.push({ ...at, message: `${columnsOf(line)} columns; at most ${maxColumns}` });
    }
    const comment = /(\/\/|\/\*|^\s*\*)(.*)/.exec(line)?.[2] ?? "";
    if (unfinished.test(comment)) {
      found.push({ ...at, message: "unfinished work belongs in an issue, not in a comment" });
    }
    // An editor shows these comments to users, who do not know the rules by their ids.
    const id = isPackageSource(path) ? ruleId.exec(comment)?.[0] : undefined;
    if (id !== undefined) {
      found.push({ ...at, message: `${id} means nothing in an editor: say it in words` });
    }
    return found;
  });
}

/** The scope counts as at most five columns, since `release:scope` cannot wrap a comment. */
function columnsOf(line) {
  return [...line.replaceAll(scope, scope.slice(0, 5))].length;
}

function rulesFor(path) {
  return [
    ...(isWorkspaceSource(path) ? [exportProblem, (node) => formProblem(path, node)] : []),
    ...(/\.[cm]?tsx?$/.test(path) ? [spreadProblem] : []),
    ...(isTest(path) ? [(node) => testProblem(path, node)] : []),
  ];
}

function exportProblem(node) {
  if (ts.isExportDeclaration(node) && node.exportClause === undefined) {
    return "export * hides what is public: name it";
  }
  if (ts.isExportAssignment(node)) return "a default export has no name to search for";
  const modifiers = ts.canHaveModifiers(node) ? (ts.getModifiers(node) ?? []) : [];
  const isDefault = modifiers.some(({ kind }) => kind === ts.SyntaxKind.DefaultKeyword);
  return isDefault ? "a default export has no name to search for" : undefined;
}

function formProblem(path, node) {
  if (ts.isEnumDeclaration(node)) return "an enum: use a union of strings";
  if (ts.isModuleDeclaration(node) && ts.isIdentifier(node.name) && node.name.text !== "global") {
    return "a namespace: a file is one already";
  }
  if (!ts.isClassLike(node) || classAllowedIn.includes(path)) return undefined;
  const base = node.heritageClauses?.find(({ token }) => token === ts.SyntaxKind.ExtendsKeyword);
  const isError = /Error$/.test(base?.types[0]?.expression.getText() ?? "");
  return isError ? undefined : "a class that is not an error: use plain data and functions";
}

/** Spreading a literal only keeps the formatter from giving each item its own line. */
function spreadProblem(node) {
  const isObjectSpread = ts.isSpreadAssignment(node) || ts.isJsxSpreadAttribute(node);
  if (!isObjectSpread && !ts.isSpreadElement(node)) return undefined;
  let operand = node.expression;
  while (ts.isParenthesizedExpression(operand)) operand = operand.expression;
  const isLiteral = isObjectSpread ? ts.isObjectLiteralExpression : ts.isArrayLiteralExpression;
  return isLiteral(operand) ? "a no-op spread: write its items in place" : undefined;
}

function testProblem(path, node) {
  if (!ts.isPropertyAccessExpression(node)) return undefined;
  const object = node.expression.getText();
  const member = node.name.text;
  if (testers.has(object) && (member === "only" || member === "skip")) {
    return `${object}.${member}: every test runs`;
  }
  const isMock = object === "vi" && /^(mock|doMock)$/.test(member);
  return isMock && path.startsWith("packages/") ? "a mock: packages take plain values" : undefined;
}
