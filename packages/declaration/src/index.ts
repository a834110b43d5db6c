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
export type { HostBound } from "./model/host-bound.ts";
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
