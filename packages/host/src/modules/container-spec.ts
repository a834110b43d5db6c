import {
  checkBound,
  type HostBound,
  type HostContainer,
  type HostFile,
  parseQuantity,
  recordStep,
  renderDeclaration,
  resourceKey,
} from "@mesh/declaration";
import { type RunFacts, runEnvironment } from "@mesh/jobs/internal";
import type { Accounts } from "../containers/accounts.ts";
import type { ContainerSpec, LimitKind, Mount } from "../engine/engine.ts";
import { EngineError } from "../engine/errors.ts";
import { containerName, type Owner, writeLabels } from "../engine/labels.ts";
import type { Journal } from "../journal/journal.ts";
import type { ContainerLimits, HostSettings } from "../runtime/settings.ts";
import type { ModuleFiles } from "./files.ts";

/** A container of a module, with what it runs under. */
export interface ModuleContainer {
  readonly module: string;
  readonly account: string;
  readonly resource: HostContainer;
}

export interface ContainerSpecs {
  /** Returns the container's spec, and creates its volumes' sources. */
  forModule(container: ModuleContainer, owner: Owner, run: RunFacts): ContainerSpec;
  forWork(owner: Owner, work: Omit<ContainerSpec, "name" | "labels" | "pids">): ContainerSpec;
}

interface SpecsContext {
  readonly settings: HostSettings;
  readonly files: ModuleFiles;
  readonly accounts: Accounts;
  readonly journal: Journal;
  readonly health: { unenforced(): readonly LimitKind[] };
}

/** Builds the specs of all kinds of container, so that none exceeds the bound. */
export function createContainerSpecs({
  settings,
  files,
  accounts,
  journal,
  health,
}: SpecsContext): ContainerSpecs {
  const { host, node, defaults } = settings;
  const identity = (owner: Owner) => ({
    name: containerName(host, owner),
    labels: writeLabels(host, owner),
    // Tools such as restic and borg recognize their earlier runs by it. A node's name is a DNS
    // label, so it is never too long.
    hostname: node,
  });
  // Docker ignores a memory limit that it cannot enforce, but refuses such a cpu limit. Placement
  // keeps a new Job away, but a module cannot go elsewhere. The host's maximum is never dropped.
  const enforceable = (spec: ContainerSpec): ContainerSpec =>
    defaults.cpuMillicores === "none" && health.unenforced().includes("cpu")
      ? { ...spec, cpuMillicores: "none" }
      : spec;
  return {
    forWork: (owner, work) => enforceable({ ...work, ...identity(owner), pids: defaults.pids }),
    forModule: (container, owner, run) => {
      const { module, account, resource } = container;
      checkAllowed(container, settings.bound);
      const user = accounts(account);
      const mounts = resource.volumes.map(({ source, target, readOnly }): Mount => {
        const file = declaredFile(journal, module, source);
        if (file === undefined) files.ensureVolume(source, user);
        else if (isAhead(journal, container, file)) {
          markUnapplied(journal, container, file);
          files.writeFile(source, { ...file, owner: user });
        } else if (!files.exists(source, "file")) {
          files.writeFile(source, { ...file, owner: user });
        }
        return { source: files.hostPath(source), target, readOnly, isManaged: true };
      });
      return enforceable({
        ...identity(owner),
        image: resource.image,
        ...(resource.command === undefined ? {} : { command: resource.command }),
        environment: { ...resource.environment, ...runEnvironment({ ...run, module }) },
        ...user,
        mounts,
        ...limitsOf(resource, defaults),
        pids: defaults.pids,
      });
    },
  };
}

/** Whether a run-once step is listed before a file whose new content it must get. */
function isAhead(journal: Journal, { module, resource }: ModuleContainer, file: HostFile): boolean {
  return resource["run-once"] && journal.applied(module).every(({ hash }) => hash !== file.hash);
}

/**
 * Records that the file's content is unknown, so that it is rewritten or removed if the module
 * changes before the step has succeeded.
 */
function markUnapplied(
  journal: Journal,
  { module, account }: ModuleContainer,
  file: HostFile,
): void {
  const applied = { v: 1, generation: 0, resources: journal.applied(module) } as const;
  const step = {
    module,
    account,
    key: resourceKey(file),
    action: "create",
    resource: file,
  } as const;
  const { resources } = recordStep(applied, step, { at: 0, hasFailed: true });
  journal.transaction(() => journal.setApplied(module, resources));
}

function declaredFile(journal: Journal, module: string, path: string): HostFile | undefined {
  const resources = journal.declaration()?.modules.find((one) => one.module === module)?.resources;
  return resources?.filter((one) => one.type === "file").find((one) => one.path === path);
}

/**
 * Checks the current bound, which the host's owner may have narrowed since the declaration was
 * accepted.
 */
function checkAllowed({ module, account, resource }: ModuleContainer, bound: HostBound): void {
  const paths = new Set(resource.volumes.map(({ source }) => source));
  const folders = [...paths].map((path) => ({ type: "directory", path }) as const);
  const node = bound.node ?? "any";
  const around = renderDeclaration([{ kind: "Module", module, version: 1, resources: folders }], {
    node,
    generation: 0,
  });
  const resources = [...(around.modules[0]?.resources ?? []), resource];
  const alone = { ...around, modules: [{ module, account, resources }] };
  const [violation] = checkBound(alone, bound);
  if (violation === undefined) return;
  throw new EngineError("neverStarted", `denied by host policy: ${violation.message}`);
}

function limitsOf(
  { resources }: HostContainer,
  defaults: ContainerLimits,
): Pick<ContainerSpec, "cpuMillicores" | "memoryBytes"> {
  const { cpu, memory } = resources;
  return {
    cpuMillicores:
      cpu === undefined ? defaults.cpuMillicores : parseQuantity(cpu, "cpu").millicores,
    memoryBytes:
      memory === undefined ? defaults.memoryBytes : parseQuantity(memory, "memory").bytes,
  };
}
