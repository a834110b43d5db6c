// Writes the API reference from the source: one page for each entry point.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  Application,
  type DeclarationReflection,
  ReflectionGroup,
  ReflectionKind,
  type TypeDocOptions,
} from "typedoc";
import type { PluginOptions } from "typedoc-plugin-markdown";
import { entryPoints } from "./entry-points.ts";
import { root } from "./markdown.ts";

/**
 * The functions and constants that most users of a pure package need, by generated page and in
 * reading order. The API reference lists them first, and the others apart.
 */
const mainExports: Readonly<Record<string, string>> = {
  cron: `parseSchedule safeParseSchedule parseCron safeParseCron CRON_DIALECTS nextOccurrence
    previousOccurrence occurrences occurrencesBetween matchesCron describeCron formatCron
    isSatisfiable timetable`,
  jobs: "nextRetry createJob transitionJob parseJobState",
  concurrency: `createSchedule decideSchedule explainDecision updateSchedule suspendSchedule
    resumeSchedule parseScheduleState`,
  declaration: "parseManifest safeParseManifest renderDeclaration planApply emptyAppliedState",
};

const out = join(root, "docs/reference/api/generated");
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
  const names = mainExports[module.name]?.split(/\s+/);
  if (names !== undefined) module.groups = groupsOf(module, names);
}
await app.generateOutputs(project);
if (app.logger.hasErrors()) throw new Error("TypeDoc could not write the API reference");

rmSync(join(out, "README.md"));
for (const { specifier, page } of entryPoints) {
  const file = join(out, `${page}.md`);
  writeFileSync(file, `# ${specifier}\n\n${readFileSync(file, "utf8")}`);
}

/** The sections of a page that starts with the exports of these names. */
function groupsOf(module: DeclarationReflection, names: readonly string[]): ReflectionGroup[] {
  const all = module.children ?? [];
  const main = names.map((name) => {
    const found = all.find((child) => child.name === name);
    if (found === undefined) throw new Error(`mainExports: ${module.name} does not export ${name}`);
    return found;
  });
  const errors = all.filter(({ name }) => name.endsWith("Error"));
  const rest = all.filter((child) => !main.includes(child) && !errors.includes(child));
  const helpers = rest.filter((child) =>
    child.kindOf([ReflectionKind.Function, ReflectionKind.Variable]),
  );
  const types = rest.filter((child) => !helpers.includes(child));
  const sections = { "Main API": main, Errors: errors, "Engine helpers": helpers, Types: types };
  return Object.entries(sections).map(([title, children]) =>
    Object.assign(new ReflectionGroup(title, module), { children }),
  );
}
