import type { ZoneSource } from "@mesh/cron";
import { type Diagnostic, type Position, quote, type When } from "@mesh/input";
import { problemOf } from "../manifest/check-container.ts";
import { checkManifestDates } from "../manifest/check-dates.ts";
import { checkPlain } from "../manifest/parse.ts";
import type { Manifest } from "../model/manifest.ts";
import { findCause } from "./causes.ts";
import { readYaml } from "./document.ts";
import type { YamlDocument, YamlText } from "./finding.ts";
import { fromYaml, type LocatedDiagnostic, type Source, sourceAt, withRange } from "./location.ts";

/** Options for reading YAML input. */
export interface YamlOptions {
  /** The name of the file, which each diagnostic then includes. */
  readonly file?: string | undefined;
  /**
   * The current time. If set, adds a warning for a CronJob that has no future occurrence, or whose
   * `dst: Literal` or dialect matters at a coming clock change.
   */
  readonly now?: When | undefined;
  /** The time zone data for the checks that `now` enables. Defaults to the JavaScript engine's. */
  readonly zones?: ZoneSource | undefined;
}

/** The manifest, absent if a diagnostic is an error. The diagnostics include warnings. */
export interface ParsedYaml {
  readonly manifest?: Manifest;
  readonly diagnostics: readonly LocatedDiagnostic[];
}

/** The manifests, none if a diagnostic is an error. The diagnostics include warnings. */
export interface ParsedYamls {
  readonly manifests: readonly Manifest[];
  /** Where the name of each manifest is in the text. */
  readonly places: readonly Position[];
  readonly diagnostics: readonly LocatedDiagnostic[];
}

/**
 * The manifest in a YAML or JSON string. Each diagnostic has a line and column. The manifest itself
 * is only checked if the text is valid YAML. The text must be one document of at most 256 KiB and
 * 32 levels. These are errors: anchors, aliases, tags, directives, merge keys, duplicate keys, and
 * keys that are not strings.
 */
export function parseManifestYaml(text: string, options: YamlOptions = {}): ParsedYaml {
  const yaml = readYaml(text, { many: false });
  const { manifests, diagnostics } = parseDocuments(text, yaml, options);
  const [manifest] = manifests;
  return manifest === undefined ? { diagnostics } : { manifest, diagnostics };
}

/** Like `parseManifestYaml`, for several documents. An error in one of them rejects all. */
export function parseManifestsYaml(text: string, options: YamlOptions = {}): ParsedYamls {
  return parseDocuments(text, readYaml(text, { many: true }), options);
}

function parseDocuments(text: string, yaml: YamlText, options: YamlOptions): ParsedYamls {
  const { file, now, zones } = options;
  const source: Source = { text, lines: yaml.lines };
  const diagnostics = yaml.findings.map((finding) => fromYaml(source, finding));
  const manifests: Manifest[] = [];
  const places: Position[] = [];
  const names = new Map<string, Diagnostic>();
  for (const document of yaml.documents) {
    const { manifest, findings } = checkPlain(document.value, {
      digitsAt: (path) => sourceAt(document.root, path),
    });
    diagnostics.push(...findings.map((finding) => withRange(source, document.root, finding)));
    // Stop at a Kubernetes or compose file: each of its documents would get the same error.
    if (findings[0]?.code === "manifest.foreign") break;
    if (manifest === undefined) continue;
    for (const found of now === undefined ? [] : checkManifestDates(manifest, { now, zones })) {
      const path = (found.pointer ?? "").split("/").slice(1);
      diagnostics.push(withRange(source, document.root, { ...problemOf(found), path }));
    }
    const repeated = repeatedName(source, document, manifest);
    const id = manifest.kind + repeated.found;
    const first = names.get(id);
    if (first === undefined) names.set(id, repeated);
    else diagnostics.push({ ...repeated, related: [{ ...first, message: "first used here" }] });
    places.push(repeated.range.start);
    manifests.push(manifest);
  }
  diagnostics.sort((a, b) => a.range.start.offset - b.range.start.offset);
  const isValid = diagnostics.every(({ severity }) => severity === "warning");
  const cause = isValid ? undefined : findCause(text, yaml);
  const found = cause === undefined ? diagnostics : [fromYaml(source, cause)];
  const named = file === undefined ? found : found.map((one) => ({ ...one, file }));
  return { manifests: isValid ? manifests : [], places: isValid ? places : [], diagnostics: named };
}

/**
 * The error to report if an earlier manifest in the file has the same kind and name. It is built
 * for every manifest, because its range also locates the name.
 */
function repeatedName(
  source: Source,
  document: YamlDocument,
  manifest: Manifest,
): LocatedDiagnostic {
  const field = manifest.kind === "Module" ? "module" : "name";
  const name = manifest.kind === "Module" ? manifest.module : manifest.name;
  return withRange(source, document.root, {
    code: "manifest.duplicate",
    path: [field],
    message: `this file has two manifests for the ${manifest.kind} ${name}`,
    found: quote(name),
    help: "remove one of the two, or rename it",
  });
}
