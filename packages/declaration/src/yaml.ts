export { formatDiagnostic, type SourceDiagnostic } from "@mesh/input";
export { formatManifestYaml, formatYaml } from "./yaml/format.ts";
export type { LocatedDiagnostic } from "./yaml/location.ts";
export {
  type ParsedYaml,
  type ParsedYamls,
  parseManifestsYaml,
  parseManifestYaml,
  type YamlOptions,
} from "./yaml/parse.ts";
