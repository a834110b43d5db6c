import {
  containerKind,
  emptyAppliedState,
  type Manifest,
  type ModuleManifest,
  type PlanStep,
  planApply,
  recordStep,
  renderDeclaration,
} from "@mesh/declaration";
import { printable } from "../output/paint.ts";

/** A service that keeps running although files in its mounts change. */
export interface StaleService {
  readonly service: string;
  readonly files: readonly string[];
}

/** What a node that holds the module as it was has to do, including what it keeps. */
export function planModule(
  before: Manifest | undefined,
  after: ModuleManifest,
): readonly PlanStep[] {
  const declare = (modules: readonly ModuleManifest[]) =>
    renderDeclaration(modules, { node: "any", generation: 0 });
  const nothing = emptyAppliedState();
  const earlier = declare(before?.kind === "Module" ? [before] : []);
  const applied = planApply(earlier, nothing).steps.reduce(
    (state, step) => recordStep(state, step, { at: 0 }),
    nothing,
  );
  return planApply(declare([after]), applied).steps;
}

/** The services that a change leaves running, or starts before it has written their files. */
export function staleServices(
  before: Manifest | undefined,
  after: Manifest,
): readonly StaleService[] {
  return withChangedFiles(before, after).flatMap(({ isRestarted, ...stale }) =>
    isRestarted ? [] : stale,
  );
}

/** A line for each service that its node restarts, because it mounts a changed file by itself. */
export function restartLines(before: Manifest | undefined, after: Manifest): readonly string[] {
  return withChangedFiles(before, after)
    .filter(({ isRestarted }) => isRestarted)
    .map(({ service, files }) =>
      printable(`service ${service} restarts for the change of ${files.join(", ")}`),
    );
}

function withChangedFiles(
  before: Manifest | undefined,
  after: Manifest,
): readonly (StaleService & { readonly isRestarted: boolean })[] {
  if (before === undefined || after.kind !== "Module") return [];
  const steps = planModule(before, after);
  return steps.flatMap((step, index) => {
    if (step.action === "remove" || step.resource.type !== "container") return [];
    if (containerKind(step.resource) !== "service") return [];
    const { name: service, volumes } = step.resource;
    const files = steps
      .slice(step.action === "keep" ? 0 : index)
      .flatMap(changedFile)
      .filter((path) => volumes.some(({ source }) => `${path}/`.startsWith(`${source}/`)));
    const isRestarted = volumes.some(({ source }) => files.includes(source));
    return files.length === 0 ? [] : [{ service, files, isRestarted }];
  });
}

function changedFile(step: PlanStep): readonly string[] {
  if (step.action === "remove") return step.type === "file" ? [step.name] : [];
  return step.action !== "keep" && step.resource.type === "file" ? [step.resource.path] : [];
}

/** A warning for each service, and how to restart one. */
export function staleLines(stale: readonly StaleService[]): readonly string[] {
  if (stale.length === 0) return [];
  return [
    ...stale.map(({ service, files }) =>
      printable(
        `warning: service ${service} is not restarted for the change of ${files.join(", ")}`,
      ),
    ),
    "it sees the new file; to restart one as well, mount the file instead of its directory",
  ];
}
