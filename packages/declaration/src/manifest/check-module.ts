import { isPathWithin, type Path, quote } from "@mesh/input";
import { collectFindings, type Finding, type Findings, type Problem } from "../model/finding.ts";
import type {
  ContainerResource,
  ModuleManifest,
  ModuleResource,
  Volume,
} from "../model/manifest.ts";
import { checkEnvironment } from "../values/environment.ts";
import { readImageReference } from "../values/image-reference.ts";
import { checkLabel, checkReserved, checkScoped } from "../values/names.ts";
import { checkMode, checkModulePath, checkPath } from "../values/paths.ts";
import { checkCommand, checkResources, checkSchedule, checkTargets } from "./check-container.ts";
import { checkStepSecrets } from "./check-secrets.ts";

/** The errors and warnings in a module whose shape is valid. */
export function checkModule(manifest: ModuleManifest): readonly Finding[] {
  const findings = collectFindings();
  const { module, account, resources } = manifest;
  const invalid = checkReserved(module, "a module") ?? checkLabel(module, "a module's name");
  // Paths and accounts are compared with the module's name, but only if that name is valid.
  const owner = findings.add(["module"], invalid) ? undefined : module;
  if (account !== undefined) findings.add(["account"], checkOwnName(account, owner, "account"));
  const directories = declaredDirectories(resources);
  resources.forEach((resource, index) => {
    const path = ["resources", index];
    if (resource.type === "container") checkContainer(findings, path, resource, directories);
    else checkFileOrDirectory(findings, path, resource, owner);
  });
  checkDuplicates(findings, ["resources"], resources);
  checkStepOrder(findings, resources);
  return findings.all;
}

/**
 * Rejects a run-once container that mounts a directory in which the module lists a later file. That
 * file waits for the container, which would run without it. A file that is mounted by itself is
 * allowed, because the host writes it before it starts the container.
 */
function checkStepOrder(findings: Findings, resources: readonly ModuleResource[]): void {
  const files = resources.flatMap((one, at) => (one.type === "file" ? [{ ...one, at }] : []));
  resources.forEach((step, index) => {
    if (step.type !== "container" || step["run-once"] !== true) return;
    const sources = step.volumes?.map(({ source }) => source) ?? [];
    const file = files.find(
      ({ path, at }) =>
        at > index &&
        !sources.includes(path) &&
        sources.some((source) => isPathWithin(path, source)),
    );
    if (file === undefined) return;
    findings.all.push({
      code: "run.before-file",
      path: ["resources", index, "name"],
      message: `the container would run before ${quote(file.path)} in its volume is written`,
      help: "list the file before the container, or move it out of the container's volumes",
      related: [{ message: "the file", path: ["resources", file.at, "path"] }],
    });
  });
}

function checkOwnName(name: string, module: string | undefined, what: string): Problem | undefined {
  const reserved = checkReserved(name, what);
  if (reserved !== undefined || module === undefined) return reserved;
  return checkScoped(name, module, what);
}

function checkFileOrDirectory(
  findings: Findings,
  path: Path,
  resource: Exclude<ModuleResource, ContainerResource>,
  module: string | undefined,
): void {
  const { path: hostPath, mode, owner } = resource;
  const invalid = checkPath(hostPath);
  if (invalid !== undefined) findings.add([...path, "path"], invalid);
  else if (module !== undefined) findings.add([...path, "path"], checkModulePath(hostPath, module));
  if (mode !== undefined) findings.add([...path, "mode"], checkMode(mode));
  if (owner !== undefined) findings.add([...path, "owner"], checkOwnName(owner, module, "owner"));
  if (resource.type === "file") findings.add([...path, "content"], checkContent(resource.content));
}

/** Rejects file content with an unpaired UTF-16 surrogate, which UTF-8 cannot encode. */
export function checkContent(content: string): Problem | undefined {
  if (!/\p{Surrogate}/u.test(content)) return undefined;
  const message = "the content has an unpaired UTF-16 surrogate";
  return { code: "file.content", message, found: quote(content), help: "remove it" };
}

function checkContainer(
  findings: Findings,
  path: Path,
  container: ContainerResource,
  directories: readonly string[],
): void {
  findings.add([...path, "name"], checkLabel(container.name, "a container's name"));
  findings.add([...path, "image"], checkPinned(container.image));
  checkRun(findings, path, container);
  checkCommand(findings, [...path, "command"], container.command);
  checkEnvironment(findings, [...path, "environment"], container.environment);
  checkStepSecrets(findings, path, container);
  checkResources(findings, [...path, "resources"], container.resources);
  checkTargets(findings, [...path, "volumes"], container.volumes);
  checkSources(findings, [...path, "volumes"], container.volumes, (source) =>
    checkDeclared(source, directories),
  );
}

/** Checks the image of a module, which must be pinned by its digest. */
export function checkPinned(image: string): Problem | undefined {
  const { value, problem } = readImageReference(image);
  if (problem !== undefined) return problem;
  return value.digest === undefined ? notPinned(image) : undefined;
}

export function notPinned(image: string): Problem {
  return {
    code: "image.not-pinned",
    message: "the image is not pinned by its digest, so another image can run unnoticed",
    found: quote(image),
    help: "add @sha256: and the digest that docker pull prints",
  };
}

/** Checks that a container does not set both `run-once` and `schedule`, and checks its schedule. */
export function checkRun(
  findings: Findings,
  path: Path,
  container: Pick<ContainerResource, "run-once" | "schedule">,
): void {
  const { schedule } = container;
  if (schedule === undefined) return;
  if (container["run-once"] === true) {
    findings.all.push({
      code: "run.exclusive",
      path: [...path, "schedule"],
      anchor: "key",
      message: "a container cannot have both run-once and schedule",
      found: quote(schedule),
      help: "remove one of the two: keep schedule to run it repeatedly",
      related: [{ message: "run-once is set here", path: [...path, "run-once"], anchor: "key" }],
    });
  }
  checkSchedule(findings, [...path, "schedule"], schedule);
}

/** Checks the sources of volumes: each must be a valid path, and `rule` must find no problem. */
export function checkSources(
  findings: Findings,
  path: Path,
  volumes: readonly Volume[] | undefined,
  rule: (source: string) => Problem | undefined,
): void {
  volumes?.forEach(({ source }, index) => {
    findings.add([...path, index, "source"], checkPath(source) ?? rule(source));
  });
}

/** Checks that a volume's source is a directory that the module declares, or a path in one. */
export function checkDeclared(source: string, directories: readonly string[]): Problem | undefined {
  if (directories.some((directory) => isPathWithin(source, directory))) return undefined;
  return {
    code: "volume.undeclared",
    message: "the volume's source is not in a directory that this module declares",
    found: quote(source),
    allowed: directories,
    help: "add a resource of type directory for it",
  };
}

export function declaredDirectories(
  resources: readonly { readonly type: string; readonly path?: string }[],
): readonly string[] {
  return resources.flatMap(({ type, path }) =>
    type === "directory" && path !== undefined ? [path] : [],
  );
}

/** Checks that no resource has a declared file as a parent in its path. */
function checkBelowFiles(
  findings: Findings,
  path: Path,
  resources: readonly ModuleResource[],
): void {
  const files = new Map<string, number>();
  resources.forEach((one, index) => {
    if (one.type === "file") files.set(one.path, index);
  });
  const lengths = new Set([...files.keys()].map(({ length }) => length));
  resources.forEach((resource, index) => {
    if (resource.type === "container") return;
    const file = parentsOf(resource.path, lengths).find((parent) => files.has(parent));
    if (file === undefined) return;
    findings.all.push({
      code: "path.below-file",
      path: [...path, index, "path"],
      message: `the path is inside ${quote(file)}, which is a file`,
      found: quote(resource.path),
      help: "make that file a directory, or change one of the two paths",
      related: [{ message: "the file", path: [...path, files.get(file) ?? 0, "path"] }],
    });
  });
}

/**
 * The parent paths of `path`, the nearest first. To be fast for deep paths, it returns only parents
 * whose string length is in `lengths`, the lengths of the paths that the caller looks for.
 */
function parentsOf(path: string, lengths: ReadonlySet<number>): readonly string[] {
  const parents: string[] = [];
  for (let at = path.lastIndexOf("/"); at > 0; at = path.lastIndexOf("/", at - 1)) {
    if (lengths.has(at)) parents.push(path.slice(0, at));
  }
  return parents;
}

/** Checks that paths and container names are unique in a module, and that no path is in a file. */
export function checkDuplicates(
  findings: Findings,
  path: Path,
  resources: readonly ModuleResource[],
): void {
  checkBelowFiles(findings, path, resources);
  const seen = new Map<string, number>();
  resources.forEach((resource, index) => {
    const field = resource.type === "container" ? "name" : "path";
    const value = resource.type === "container" ? resource.name : resource.path;
    const first = seen.get(`${field} ${value}`);
    if (first === undefined) {
      seen.set(`${field} ${value}`, index);
      return;
    }
    findings.all.push({
      code: `${field}.duplicate`,
      path: [...path, index, field],
      message: `two resources have the ${field} ${quote(value)}`,
      found: quote(value),
      help: "remove one of the two, or rename it",
      related: [{ message: "first used here", path: [...path, first, field] }],
    });
  });
}
