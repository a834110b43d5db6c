import { nearestName, type Path, pointerTo } from "@mesh/input";
import type { Finding } from "../model/finding.ts";

/**
 * Errors that a malformed field elsewhere can cause: a pattern for the error's code and pointer,
 * and the names of those fields.
 */
const CAUSES: readonly (readonly [error: RegExp, fields: readonly string[]])[] = [
  [/ \/schedule$/, ["dialect", "everySeconds"]],
  [/^timing\.never /, ["dialect", "timezone", "schedule"]],
  [/^volume\.undeclared /, ["path"]],
  [/^secret\.service /, ["schedule", "run-once"]],
  [/^name\.duplicate .*\/secrets\/\d+\/name$/, ["file", "env"]],
  [/^quantity\.below-request .*cpu$/, ["cpu"]],
  [/^quantity\.below-request .*memory$/, ["memory"]],
];

/**
 * The errors in a repaired manifest that the written one has too, whatever its author corrects at
 * the `changed` paths. An error about a changed value, a part of it or a map around it is dropped.
 */
export function independentErrors(
  findings: readonly Finding[],
  changed: readonly Path[],
): readonly Finding[] {
  const replaced = new Set(changed.map(pointerTo));
  const around = new Set(changed.flatMap(pointersAlong));
  const isAffected = ({ path }: { readonly path: Path }): boolean =>
    around.has(pointerTo(path)) || pointersAlong(path).some((pointer) => replaced.has(pointer));
  const keys = [...new Set(changed.map((path) => String(path.at(-1))))];
  // A misspelled field counts too, such as `runOnce`.
  const caused = CAUSES.filter(([, fields]) =>
    keys.some((key) => fields.includes(key) || nearestName(key, fields, { sure: true })),
  );
  return findings.filter(
    ({ severity, code, path, related = [] }) =>
      severity !== "warning" &&
      ![{ path }, ...related].some(isAffected) &&
      !caused.some(([error]) => error.test(`${code} ${pointerTo(path)}`)),
  );
}

/** The pointers to a value and to each map or list that contains it. */
const pointersAlong = (path: Path): readonly string[] =>
  path.map((_, index) => pointerTo(path.slice(0, index + 1)));
