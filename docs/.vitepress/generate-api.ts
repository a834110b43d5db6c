// Writes the API reference from the source: one page for each entry point.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  Application,
  type DeclarationReflection,
  ReflectionGroup,
  type TypeDocOptions,
} from "typedoc";
import type { PluginOptions } from "typedoc-plugin-markdown";
import { API_INDEX, groupProblems, groupsByPage, isGrouped, namesIn } from "./api-groups.ts";
import { entryPoints } from "./entry-points.ts";
import { root } from "./markdown.ts";

const out = join(root, "docs/reference/api/generated");
const apiGroups = groupsByPage(readFileSync(join(root, API_INDEX), "utf8"));
const options: TypeDocOptions & PluginOptions = {
  plugin: ["typedoc-plugin-markdown"],
  entryPoints: entryPoints.map(({ source }) => source),
  tsconfig: join(root, "docs/.vitepress/tsconfig.api.json"),
  out,
  name: "Mesh",
  readme: "none",
  router: "module",
  // `npm run types` checks the source.
  skipErrorChecking: true,
  disableSources: true,
  excludeExternals: true,
  groupOrder: ["Functions", "Classes", "Variables", "*"],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  hidePageTitle: true,
  useCodeBlocks: true,
  expandParameters: true,
  sanitizeComments: true,
  // TypeDoc and VitePress number repeated headings differently, so links use separate anchors.
  useHTMLAnchors: true,
  anchorPrefix: "api-",
  parametersFormat: "table",
  interfacePropertiesFormat: "table",
  classPropertiesFormat: "table",
  typeAliasPropertiesFormat: "table",
  typeDeclarationFormat: "table",
  propertyMembersFormat: "table",
  tableColumnSettings: { hideModifiers: true, hideInherited: true, hideOverrides: true },
};

const app = await Application.bootstrapWithPlugins(options);
const project = await app.convert();
if (project === undefined) throw new Error("TypeDoc could not read the source");
for (const module of project.children ?? []) {
  module.name = module.name.replace("/src", "").replace("/", "-");
  if (isGrouped(module.name)) module.groups = groupsOf(module);
}
await app.generateOutputs(project);
if (app.logger.hasErrors()) throw new Error("TypeDoc could not write the API reference");

rmSync(join(out, "README.md"));
for (const { specifier, page } of entryPoints) {
  const file = join(out, `${page}.md`);
  writeFileSync(file, `# ${specifier}\n\n${readFileSync(file, "utf8")}`);
}

/** The sections of a pure package's page. Throws unless each of its exports is in exactly one. */
function groupsOf(module: DeclarationReflection): ReflectionGroup[] {
  const groups = apiGroups[module.name] ?? {};
  const all = module.children ?? [];
  const exported = all.map(({ name }) => name);
  const problems = groupProblems(groups, exported);
  if (problems.length > 0) {
    const help = `help: the groups are in ${API_INDEX}`;
    throw new Error([...problems.map((problem) => `${module.name}: ${problem}`), help].join("\n"));
  }
  return Object.entries(groups).map(([title, names]) => {
    const children = namesIn(names).flatMap((name) => all.filter((one) => one.name === name));
    return Object.assign(new ReflectionGroup(title, module), { children });
  });
}
