// A manifest is what a user writes, and a declaration is what a host is sent:
//
//   parseManifest(value)             -> a valid Module, Job or CronJob
//   renderDeclaration(modules, node) -> a host's modules, with every default and a hash each
//   checkBound(declaration, bound)   -> whatever the host's owner does not allow
//   planApply(declaration, applied)  -> the steps from what is applied to what is declared
//
// Validation has two passes: the shape against a schema, then values such as images and paths.
// Both collect findings with their paths, so that a user sees every problem at once.
//
// Start with `model/manifest.ts`, then `manifest/parse.ts` and `host/plan.ts`.

export type { Diagnostic, ParseResult, Position } from "@mesh/input";
export { checkBound, safeParseDeclaration } from "./host/bound.ts";
export { scheduleFromContainer } from "./host/container-schedule.ts";
export {
  type DeclaredStep,
  emptyAppliedState,
  isCurrent,
  type Plan,
  type PlanStep,
  planApply,
  type RemoveStep,
  recordStep,
  type StepPlace,
} from "./host/plan.ts";
export { renderDeclaration } from "./host/render.ts";
export {
  compareManifests,
  type ManifestChange,
  type ManifestComparison,
} from "./manifest/compare.ts";
export { parseManifest, safeParseManifest } from "./manifest/parse.ts";
export type { HostBound } from "./model/declaration.ts";
export {
  type AppliedResource,
  type AppliedState,
  type HostContainer,
  type HostDeclaration,
  type HostDirectory,
  type HostFile,
  type HostModule,
  type HostResource,
  type HostVolume,
  resourceKey,
} from "./model/declaration.ts";
export { DeclarationError, isDeclarationError } from "./model/errors.ts";
export {
  type ContainerKind,
  type ContainerResource,
  type ContainerResources,
  type CronJobManifest,
  containerKind,
  type DirectoryResource,
  type FileResource,
  type JobManifest,
  type JobTemplate,
  type Manifest,
  type ModuleManifest,
  type ModuleResource,
  scheduleFromManifest,
  type Volume,
} from "./model/manifest.ts";
export {
  type ImageReference,
  parseImageReference,
  safeParseImageReference,
} from "./values/image-reference.ts";
export {
  type CpuQuantity,
  type MemoryQuantity,
  parseQuantity,
  safeParseQuantity,
} from "./values/quantity.ts";
