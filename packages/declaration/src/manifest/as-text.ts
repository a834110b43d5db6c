import { isPlainMap, type Path, toEpochMs } from "@mesh/input";
import { isAmountNumber } from "../values/quantity.ts";

// A parsed manifest has strings where its author may also write a number or a time.

/** The digits of the number at a path, as its source has them: `0.50`. */
export type DigitsAt = (path: Path) => string | undefined;

/** Replaces each `cpu` and `memory` that is a number with its digits. It changes `manifest`. */
export function writeQuantitiesAsText(manifest: unknown, digitsAt?: DigitsAt): void {
  const visit = (value: unknown, path: Path): void => {
    if (typeof value !== "object" || value === null) return;
    const holder = value as Record<string, unknown>;
    for (const key of Array.isArray(value) ? value.keys() : HOLDERS) {
      visit(holder[key], [...path, key]);
    }
    if (path.at(-1) !== "resources" && path.at(-1) !== "limits") return;
    for (const kind of ["cpu", "memory"] as const) {
      const amount = holder[kind];
      if (isAmountNumber(amount, kind)) holder[kind] = digitsAt?.([...path, kind]) ?? `${amount}`;
    }
  };
  visit(manifest, []);
}

/** The fields that lead to quantities. A module's `resources` is a list of containers with them. */
const HOLDERS = ["jobTemplate", "resources", "limits"];

/**
 * The manifest with ISO text in UTC for a `startAt` or `endAt` that is a `Date` or a Temporal
 * value. It runs no getter of the manifest, and leaves what it cannot read to `copyPlain`.
 */
export function withTimesAsText(manifest: unknown): unknown {
  try {
    if (!isPlainMap(manifest)) return manifest;
    const fields = Object.getOwnPropertyDescriptors(manifest);
    for (const field of [fields.startAt, fields.endAt]) {
      const at = typeof field?.value === "object" && toEpochMs(field.value as unknown);
      if (field && typeof at === "number") field.value = new Date(at).toJSON() ?? "Invalid Date";
    }
    return Object.defineProperties({}, fields);
  } catch {
    return manifest;
  }
}
