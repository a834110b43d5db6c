import { admitCron } from "@mesh/cron";
import { type Diagnostic, type Path, quote } from "@mesh/input";
import type { Fault, Findings } from "../model/finding.ts";
import { hasForbiddenCharacter } from "../values/environment.ts";
import { checkTarget } from "../values/paths.ts";
import { memoryWarning, type QuantityKind, readQuantity } from "../values/quantity.ts";

/**
 * Checks a cron expression. It is an error if no date can match, and a warning if both day fields
 * are restricted.
 */
export function checkSchedule(findings: Findings, path: Path, text: string): void {
  const admitted = admitCron(text);
  const help = /^\s*@reboot\b/i.test(text) ? { help: AT_START } : {};
  for (const diagnostic of admitted.ok ? admitted.warnings : admitted.diagnostics) {
    findings.add(path, { ...faultOf(diagnostic), ...innerOf(text, diagnostic), ...help });
  }
}

/** What there is instead of `@reboot`. */
const AT_START =
  "in a module, a container without schedule starts with the machine; with run-once: true, once";

/** A diagnostic of `@mesh/cron` without its place in the expression. */
export function faultOf(diagnostic: Diagnostic): Fault {
  const { pointer: _, range: __, related: ___, severity, ...fault } = diagnostic;
  return severity === "warning" ? { ...fault, severity } : fault;
}

/** The place of the fault in the expression, if it is not the whole expression. */
function innerOf(text: string, { range }: Diagnostic): Pick<Fault, "inner"> {
  if (range === undefined || range.end.offset > text.length) return {};
  const start = range.start.offset;
  const end = range.end.offset;
  return end - start >= text.length ? {} : { inner: { start, end, message: "here" } };
}

export function checkCommand(
  findings: Findings,
  path: Path,
  command: readonly string[] | undefined,
): void {
  command?.forEach((word, index) => {
    if (!hasForbiddenCharacter(word)) return;
    const message = "an argument has a control character that is not allowed";
    const found = quote(word);
    const help = "remove it: only tabs and line breaks are allowed";
    const fault: Fault = { code: "command.control-char", message, found, help };
    findings.add([...path, index], fault);
  });
}

/** Checks cpu and memory. Very little memory is a warning. */
export function checkResources(
  findings: Findings,
  path: Path,
  resources: Readonly<Partial<Record<QuantityKind, string | undefined>>> | undefined,
): void {
  for (const kind of ["cpu", "memory"] as const) {
    const text = resources?.[kind];
    if (text === undefined) continue;
    const { value, fault } = readQuantity(text, kind);
    findings.add([...path, kind], fault);
    if (kind === "memory" && value !== undefined) {
      findings.add([...path, kind], memoryWarning(value.units));
    }
  }
}

/** Checks where volumes are mounted in the container: each path must be valid and used once. */
export function checkTargets(
  findings: Findings,
  path: Path,
  mounts: readonly { readonly target: string }[] | undefined,
): void {
  const seen = new Map<string, number>();
  mounts?.forEach(({ target }, index) => {
    const place = [...path, index, "target"];
    if (findings.add(place, checkTarget(target))) return;
    const first = seen.get(target);
    if (first === undefined) {
      seen.set(target, index);
      return;
    }
    findings.all.push({
      code: "volume.duplicate-target",
      path: place,
      message: "two volumes have the same target",
      found: quote(target),
      help: "use a different target for each volume",
      related: [{ message: "first used here", path: [...path, first, "target"] }],
    });
  });
}
