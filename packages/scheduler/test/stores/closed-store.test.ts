import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { expect, it } from "vitest";

const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));

/**
 * Each member and parameter of `Store`, and of the types in `stores/` that it leads to. The records
 * in `model/` are data, and can gain fields.
 */
function membersOfStore(): readonly string[] {
  const file = pathOf("../../src/stores/store.ts");
  const options = { module: ts.ModuleKind.NodeNext, lib: ["lib.es5.d.ts"], types: [] };
  const program = ts.createProgram([file], options);
  const checker = program.getTypeChecker();
  const members = new Set<string>();
  const visited = new Set<ts.Node>();
  const follow = (symbol: ts.Symbol | undefined): void => {
    const isAlias = symbol && symbol.flags & ts.SymbolFlags.Alias;
    for (const node of (isAlias ? checker.getAliasedSymbol(symbol) : symbol)?.declarations ?? []) {
      const isType = ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node);
      const isOfStores = node.getSourceFile().fileName.includes("/src/stores/");
      if (!isType || !isOfStores || visited.has(node)) continue;
      visited.add(node);
      visit(node, node.name.text);
    }
  };
  const visit = (node: ts.Node, owner: string): void => {
    let path = owner;
    if (ts.isPropertySignature(node) || ts.isMethodSignature(node)) {
      path = `${owner}.${node.name.getText()}`;
    } else if (ts.isParameter(node)) path = `${owner}(${node.parent.parameters.indexOf(node)})`;
    else if (ts.isTypeReferenceNode(node)) follow(checker.getSymbolAtLocation(node.typeName));
    else if (ts.isExpressionWithTypeArguments(node)) {
      follow(checker.getSymbolAtLocation(node.expression));
    }
    if (path !== owner) members.add(path);
    node.forEachChild((child) => visit(child, path));
  };
  const module = checker.getSymbolAtLocation(program.getSourceFile(file) as ts.SourceFile);
  follow(checker.getExportsOfModule(module as ts.Symbol).find(({ name }) => name === "Store"));
  return [...members].sort();
}

it("the public Store has exactly its released members", () => {
  const released = readFileSync(pathOf("../fixtures/store-members.txt"), "utf8");
  const help =
    "Store is closed: add a capability to stores/internal.ts, and leave the list as it is";
  expect(membersOfStore(), help).toEqual(released.trim().split(/\r?\n/));
});
