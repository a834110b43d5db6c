import { admitCron } from "@mesh/cron";
import { type Diagnostic, type ParseResult, type Path, quote } from "@mesh/input";
import type { Findings, Problem } from "../model/finding.ts";
import type { JobTemplate } from "../model/manifest.ts";
import { hasForbiddenCharacter } from "../values/environment.ts";
import { checkTarget } from "../values/paths.ts";
import { memoryWarning, readQuantity } from "../values/quantity.ts";

/**
 * Checks a cron expression. It is an error if no date can match, and a warning if both day fields
 * are restricted. A CronJob may have a dialect, so its caller parses the expression and passes the
 * result as `admitted`.
 */
export function checkSchedule(
  findings: Findings,
  path: Path,
  text: string,
  admitted: ParseResult<unknown> = admitForContainer(text),
): void {
  for (const diagnostic of admitted.ok ? admitted.warnings : admitted.diagnostics) {
    const problem = problemOf(forManifest(diagnostic));
    findings.add(path, { ...problem, ...innerOf(text, diagnostic) });
  }
}

/**
 * Corrects advice that names an option of `@mesh/cron` (`seed`, `timeZone`), because the author of
 * a manifest cannot set those options. For `@reboot`, the help names what a manifest has instead.
 */
function forManifest(diagnostic: Diagnostic): Diagnostic {
  const { advice, ...rest } = diagnostic;
  if (rest.message.startsWith("@reboot means")) return { ...rest, help: AT_START };
  if (advice?.includes("timeZone")) return { ...rest, advice: "set timezone instead" };
  return advice?.includes("a seed") ? rest : diagnostic;
}

/** Like `admitCron`, for the schedule of a module's container. */
function admitForContainer(text: string): ParseResult<unknown> {
  const result = admitCron(text);
  if (result.ok) return { ...result, warnings: result.warnings.map(forContainer) };
  return { ok: false, diagnostics: result.diagnostics.map(forContainer) };
}

/**
 * Replaces the advice, which is about fields that only a CronJob has, such as `dialect`. An error
 * whose help gives the text to write needs none.
 */
function forContainer(diagnostic: Diagnostic): Diagnostic {
  const { advice, ...rest } = forManifest(diagnostic);
  const isSolved = rest.severity === "error" && /^write [\d*]/.test(rest.help ?? "");
  if (advice === undefined || isSolved) return rest;
  const instead = "use a CronJob for this: a module's schedule has five plain fields, in UTC";
  return { ...rest, advice: instead };
}

/** The help for the schedule `@reboot`, which is not supported. */
const AT_START =
  "in a module, a container without schedule starts with the machine; with run-once: true, once";

/** A diagnostic of `@mesh/cron` without its position in the expression. */
export function problemOf(diagnostic: Diagnostic): Problem {
  const { pointer: _, range: __, related: ___, severity, ...problem } = diagnostic;
  return severity === "warning" ? { ...problem, severity } : problem;
}

/** The position of the problem in the expression, if it is not the whole expression. */
function innerOf(text: string, { range }: Diagnostic): Pick<Problem, "inner"> {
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
    const problem: Problem = { code: "command.control-char", message, found, help };
    findings.add([...path, index], problem);
  });
}

/** Checks cpu and memory. A very low memory limit is a warning. */
export function checkResources(
  findings: Findings,
  path: Path,
  resources: JobTemplate["resources"],
): void {
  for (const kind of ["cpu", "memory"] as const) {
    const text = resources?.[kind];
    if (text === undefined) continue;
    const { value, problem } = readQuantity(text, kind);
    findings.add([...path, kind], problem);
    if (kind === "memory" && value !== undefined && resources?.limits?.memory === undefined) {
      findings.add([...path, kind], memoryWarning(value.units, text));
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
    const targetPath = [...path, index, "target"];
    if (findings.add(targetPath, checkTarget(target))) return;
    const first = seen.get(target);
    if (first === undefined) {
      seen.set(target, index);
      return;
    }
    findings.all.push({
      code: "volume.duplicate-target",
      path: targetPath,
      message: "two volumes have the same target",
      found: quote(target),
      help: "use a different target for each volume",
      related: [{ message: "first used here", path: [...path, first, "target"] }],
    });
  });
}
