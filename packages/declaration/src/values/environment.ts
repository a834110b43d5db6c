import { type Path, quote } from "@mesh/input";
import { describe, type Findings, type Problem, quotedHelp } from "../model/finding.ts";

/** Checks the names and values of environment variables. */
export function checkEnvironment(
  findings: Findings,
  path: Path,
  environment: Readonly<Record<string, string>> | undefined,
): void {
  for (const name of Object.keys(environment ?? {})) {
    findings.add([...path, name], checkVariable(name, environment?.[name]));
  }
}

/** The problem for a value that is not a string, such as a number without quotes in YAML. */
export function variableTypeProblem(name: string, value: unknown): Problem {
  return {
    code: "env.value-type",
    message: `the value of ${name} must be a string`,
    found: describe(value),
    help: quotedHelp(value) ?? 'write it as a string in quotes; an empty one is ""',
  };
}

/**
 * Checks that a variable's name is valid, and lacks the prefix `MESH_`, which the host reserves.
 */
export function checkVariableName(name: string): Problem | undefined {
  if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(name) || name === "__proto__") {
    const message = "this is not a valid name for a variable";
    const help = "use letters, digits and underscores, and do not begin with a digit";
    return { code: "env.name", message, found: quote(name), help };
  }
  if (name.startsWith("MESH_")) {
    const message = "names that begin with MESH_ are set by the host";
    const help = "use another name";
    return { code: "env.reserved", message, found: quote(name), help };
  }
  return undefined;
}

function checkVariable(name: string, value: unknown): Problem | undefined {
  const invalid = checkVariableName(name);
  if (invalid !== undefined) return { ...invalid, anchor: "key" };
  // The schema does not check variables that are named like a property of every object, such as
  // `constructor`.
  if (typeof value !== "string") return variableTypeProblem(name, value);
  if (!hasForbiddenCharacter(value)) return undefined;
  const message = "the value has a control character that is not allowed";
  const help = "remove it: only tabs and line breaks are allowed";
  return { code: "env.control-char", message, help };
}

/**
 * Whether a string has a character that is not allowed in a process's arguments or environment: a
 * control character other than a tab or line break, or an unpaired surrogate.
 */
export function hasForbiddenCharacter(text: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it finds
  return /[\0-\x08\x0b\x0c\x0e-\x1f\x7f]|\p{Surrogate}/u.test(text);
}
