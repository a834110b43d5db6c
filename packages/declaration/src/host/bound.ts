import {
  checkList,
  checkNumber,
  copyPlain,
  type Diagnostic,
  isPathWithin,
  type ParseResult,
  type Path,
  quote,
  utf8Length,
} from "@mesh/input";
import { checkCommand, checkResources, checkTargets } from "../manifest/check-container.ts";
import {
  checkContent,
  checkDeclared,
  checkDuplicates,
  checkPinned,
  checkRun,
  checkSources,
  declaredDirectories,
} from "../manifest/check-module.ts";
import { checkStepSecrets } from "../manifest/check-secrets.ts";
import type {
  HostBound,
  HostContainer,
  HostDeclaration,
  HostModule,
  HostResource,
} from "../model/declaration.ts";
import {
  capped,
  collectFindings,
  type Finding,
  type Findings,
  type Problem,
  toDiagnostic,
} from "../model/finding.ts";
import { checkShape } from "../shape/check-shape.ts";
import { buildDeclarationSchema } from "../shape/declaration-schema.ts";
import { checkEnvironment } from "../values/environment.ts";
import { readImageReference } from "../values/image-reference.ts";
import { accountOf, checkLabel, checkReserved, checkScoped } from "../values/names.ts";
import { checkMode, checkModulePath, checkPath } from "../values/paths.ts";
import { type QuantityKind, readQuantity } from "../values/quantity.ts";
import { contentHash } from "./content-hash.ts";

/** Keys with which a declaration would try to change what the host allows. */
const BOUND_WORDS: ReadonlySet<string> = new Set([
  "roots",
  "accountRange",
  "registries",
  "rawExec",
  "raw-exec",
  "raw_exec",
  "maximum",
  "limits",
  "bound",
]);

/**
 * Everything in a declaration that a host does not allow. An empty list means that the host can
 * apply it, and that the value is a `HostDeclaration`. Nothing in the value is trusted: schedules
 * and hashes are checked again, and unknown keys are errors. The time grows linearly with the size.
 */
export function checkBound(declaration: unknown, bound: HostBound): readonly Diagnostic[] {
  return checkCopy(declaration, bound).diagnostics;
}

/** Like `checkBound`, but returns a copy of the declaration if the host allows it. */
export function safeParseDeclaration(
  value: unknown,
  bound: HostBound,
): ParseResult<HostDeclaration> {
  const { copy, diagnostics } = checkCopy(value, bound);
  if (diagnostics.length > 0) return { ok: false, diagnostics };
  return { ok: true, value: copy as HostDeclaration, warnings: [] };
}

const MAXIMA = [
  "declarationBytes",
  "resources",
  "schedules",
  "memory",
  "cpu",
  "fileBytes",
] as const;

interface CheckedCopy {
  readonly copy?: unknown;
  readonly diagnostics: readonly Diagnostic[];
}

function checkCopy(value: unknown, bound: HostBound): CheckedCopy {
  checkList(bound?.roots, "bound.roots");
  checkList(bound.registries ?? [], "bound.registries");
  // Each maximum must be a number: any comparison with a missing one would silently be false.
  for (const name of MAXIMA) checkNumber(bound.maximum?.[name], `bound.maximum.${name}`);
  const plain = copyPlain(value);
  if (plain.problem !== undefined) return { diagnostics: [toDiagnostic(plain.problem)] };
  const findings = checkFindings(plain.value, bound, plain);
  const errors = findings.filter(({ severity }) => severity !== "warning");
  return { copy: plain.value, diagnostics: capped(errors).map(toDiagnostic) };
}

function checkFindings(
  value: unknown,
  bound: HostBound,
  { isLarge }: { readonly isLarge: boolean },
): readonly Finding[] {
  const changes = boundChanges(value);
  if (changes.length > 0) return changes;
  const shape = checkShape(declarationSchema(), value, { isLarge });
  if (shape.length > 0) return shape;
  const declaration = value as HostDeclaration;
  const findings = collectFindings();
  checkWhole(findings, declaration, bound);
  declaration.modules.forEach((module, index) => {
    checkHostModule(findings, ["modules", index], module, bound);
  });
  return findings.all;
}

let built: ReturnType<typeof buildDeclarationSchema> | undefined;

/** The schema of declarations, built when it is first needed. */
function declarationSchema(): ReturnType<typeof buildDeclarationSchema> {
  built ??= buildDeclarationSchema();
  return built;
}

function boundChanges(value: unknown): readonly Finding[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.keys(value)
    .filter((key) => BOUND_WORDS.has(key))
    .map((key) => ({
      code: "bound.change",
      path: [key],
      anchor: "key",
      message: "a declaration cannot change what the host allows: only the host's own file can",
      found: quote(key),
      help: "remove it, or ask the host's owner",
    }));
}

function checkWhole(findings: Findings, declaration: HostDeclaration, bound: HostBound): void {
  const { node, modules } = declaration;
  if (bound.node !== undefined && node !== bound.node) {
    findings.add(["node"], {
      code: "declaration.wrong-host",
      message: "this declaration is for another node",
      found: quote(node),
      allowed: [bound.node],
      help: "send it to that node",
    });
  }
  const resources = modules.flatMap((module) => module.resources);
  const scheduled = resources.filter((one) => one.type === "container" && one.schedule);
  const { maximum } = bound;
  findings.add(["modules"], overMaximum("resources", resources.length, bound));
  if (scheduled.length > maximum.schedules) {
    findings.add(["modules"], {
      code: "schedule.flood",
      message: `this host runs at most ${maximum.schedules} scheduled containers`,
      found: `${scheduled.length} scheduled containers`,
      help: "remove some, or ask the host's owner to raise maximum.schedules",
    });
  }
  const names = new Set<string>();
  modules.forEach(({ module }, index) => {
    if (names.has(module)) {
      findings.add(["modules", index, "module"], {
        code: "name.duplicate",
        message: "two modules have the same name",
        found: quote(module),
        help: "send each module once",
      });
    }
    names.add(module);
  });
}

function checkHostModule(
  findings: Findings,
  path: Path,
  { module, account, resources }: HostModule,
  bound: HostBound,
): void {
  const name = [...path, "module"];
  const invalid = checkReserved(module, "a module") ?? checkLabel(module, "a module's name");
  if (findings.add(name, invalid)) return;
  const own = accountOf(module);
  findings.add([...path, "account"], checkScoped(account, own, "account"));
  const directories = declaredDirectories(resources);
  resources.forEach((resource, index) => {
    const resourcePath = [...path, "resources", index];
    const before = findings.all.length;
    if (resource.type === "container") {
      findings.add([...resourcePath, "account"], checkScoped(resource.account, own, "account"));
      checkHostContainer(findings, resourcePath, resource, bound);
      checkSources(findings, [...resourcePath, "volumes"], resource.volumes, (source) =>
        checkSource(source, module, directories, bound),
      );
    } else {
      checkHostFileOrDirectory(findings, resourcePath, resource, module, bound);
    }
    if (findings.all.length === before)
      findings.add([...resourcePath, "hash"], checkHash(resource));
  });
  checkDuplicates(findings, [...path, "resources"], resources);
}

function checkHostFileOrDirectory(
  findings: Findings,
  path: Path,
  resource: Exclude<HostResource, HostContainer>,
  module: string,
  bound: HostBound,
): void {
  findings.add(
    [...path, "path"],
    checkPath(resource.path) ?? checkModulePath(resource.path, module, bound.roots),
  );
  findings.add([...path, "mode"], checkMode(resource.mode));
  findings.add([...path, "owner"], checkScoped(resource.owner, accountOf(module), "owner"));
  if (resource.type !== "file") return;
  const { content } = resource;
  findings.add(
    [...path, "content"],
    checkContent(content) ?? overMaximum("fileBytes", utf8Length(content), bound),
  );
}

function checkHostContainer(
  findings: Findings,
  path: Path,
  container: HostContainer,
  bound: HostBound,
): void {
  findings.add([...path, "name"], checkLabel(container.name, "a container's name"));
  findings.add([...path, "image"], checkHostImage(container.image, bound));
  checkRun(findings, path, container);
  checkCommand(findings, [...path, "command"], container.command);
  checkEnvironment(findings, [...path, "environment"], container.environment);
  checkStepSecrets(findings, path, container);
  checkResources(findings, [...path, "resources"], container.resources);
  checkTargets(findings, [...path, "volumes"], container.volumes);
  for (const kind of ["cpu", "memory"] as const) {
    findings.add([...path, "resources", kind], overCeiling(container, kind, bound));
  }
}

function overCeiling(
  { resources }: HostContainer,
  kind: QuantityKind,
  bound: HostBound,
): Problem | undefined {
  const { value } = readQuantity(resources[kind], kind);
  return value === undefined ? undefined : overMaximum(kind, value.units, bound);
}

/**
 * Checks that an image is pinned, has its full name as `renderDeclaration` writes it, and comes
 * from a registry that the host allows.
 */
function checkHostImage(image: string, { registries }: HostBound): Problem | undefined {
  const invalid = checkPinned(image);
  if (invalid !== undefined) return invalid;
  const { value } = readImageReference(image);
  if (value === undefined) return undefined;
  const { registry, canonical } = value;
  if (registry === undefined || canonical !== image) {
    return {
      code: "image.unqualified",
      message: "an image in a declaration needs its full name, with the registry",
      found: quote(image),
      help: `write ${canonical}`,
    };
  }
  if (registries === undefined || registries.includes(registry)) return undefined;
  return {
    code: "image.registry-not-allowed",
    message: "this host does not allow images from this registry",
    found: registry,
    allowed: registries,
    help: "use another registry, or ask the host's owner",
  };
}

/** Checks that a volume's source is in the module's own folders and in a directory it declares. */
function checkSource(
  source: string,
  module: string,
  directories: readonly string[],
  { roots }: HostBound,
): Problem | undefined {
  const own = roots.map((root) => `${root}/${module}`);
  if (own.some((root) => isPathWithin(source, root))) return checkDeclared(source, directories);
  return {
    code: "volume.outside-root",
    message: "volume source is outside the module's directories",
    found: quote(source),
    allowed: own,
    help: "use a directory of the module",
  };
}

/**
 * Checks that a resource's hash matches its content. A wrong hash could hide a change from
 * `planApply`, or make a run-once container run again.
 */
function checkHash(resource: HostResource): Problem | undefined {
  const { hash, ...content } = resource;
  if (contentHash(content) === hash) return undefined;
  return {
    code: "declaration.hash",
    message: "the hash does not match the content",
    found: hash,
    help: "render the declaration again",
  };
}

const MEASURES = {
  resources: "resources",
  memory: "bytes of memory for a container",
  cpu: "millicores for a container",
  fileBytes: "bytes in a file",
} as const;

/** The problem for a value over the host's maximum, `undefined` if the value is allowed. */
function overMaximum(
  what: keyof typeof MEASURES,
  found: number,
  { maximum }: HostBound,
): Problem | undefined {
  const most = maximum[what];
  if (found <= most) return undefined;
  return {
    code: "bound.maximum",
    message: `this host allows at most ${most} ${MEASURES[what]}`,
    found: String(found),
    help: `use less, or ask the host's owner to raise maximum.${what}`,
  };
}
