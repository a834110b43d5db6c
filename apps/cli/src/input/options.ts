import type { JobTemplate } from "@mesh/declaration";
import { badInput } from "../errors/command-error.ts";

/** Collects the values of an option that may be given several times. */
export const several = (one: string, before: readonly string[] = []): readonly string[] => [
  ...before,
  one,
];

/** `--on`: which nodes may run the work. */
export const onOption = [
  "--on <label=value>",
  "run it only on nodes with this label, or without it: label!=value; may be repeated",
  several,
] as const;

/** The condition in a manifest's `placement` for a value of `--on`. */
export function parseConstraint(text: string): NonNullable<JobTemplate["placement"]>[number] {
  const [, key, not, value = ""] = /^([^=!]+)(!?)=(.*)$/.exec(text) ?? [];
  if (key !== undefined) return { key, operator: not === "!" ? "not_equals" : "equals", value };
  const help = "for example --on zone=ams; mesh describe node NODE shows its labels";
  throw badInput("usage.on", `--on: ${JSON.stringify(text)} is not LABEL=VALUE`, help);
}
