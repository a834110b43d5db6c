// Replaces the variables of a Compose file, as Compose does before it reads anything else.
import { isPlainMap, isSecretVariable } from "@mesh/input";
import type { Obstacle } from "../model/draft.ts";

/** Reads a file of variables, by its path from the Compose file. `undefined` if there is none. */
export type ReadVariables = (path: string) => Readonly<Record<string, string>> | undefined;

/** A Compose file with its variables replaced. An unknown one becomes a mark with its name. */
export interface Interpolated {
  readonly file: unknown;
  variable(name: string): string;
  /** An obstacle for each unknown variable that is marked in these values. */
  unknownIn(values: unknown): readonly Obstacle[];
}

const MARK = "\ue000";
const MARKED = new RegExp(`${MARK}(\\w+)${MARK}`, "g");
const VARIABLE = /\$(?:\$|([A-Za-z_]\w*)|\{(\w+)(?:(:?)([-+?])((?:[^{}]|\{[^{}]*\})*))?\})/g;

/** `hasEnvFile` says that the file `.env` was read, so that a default is known to apply. */
export function interpolate(
  file: unknown,
  variables: Readonly<Record<string, string>>,
  hasEnvFile: boolean,
): Interpolated {
  const defaults = new Map<string, string>();
  const inText = (text: string): string =>
    text.replace(VARIABLE, (_, bare?: string, braced?: string, colon?, operator?, other = "") => {
      const name = bare ?? braced;
      if (name === undefined) return "$";
      const value = Object.hasOwn(variables, name) ? variables[name] : undefined;
      if (value === undefined && !(hasEnvFile && /[-+]/.test(operator ?? ""))) {
        if (operator === "-" && !isSecretVariable(name, other)) defaults.set(name, other);
        return `${MARK}${name}${MARK}`;
      }
      const isSet = colon ? Boolean(value) : value !== undefined;
      if (operator === "+") return isSet ? inText(other) : "";
      return operator === "-" && !isSet ? inText(other) : (value ?? "");
    });
  const inValue = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(inValue);
    if (!isPlainMap(value)) return typeof value === "string" ? inText(value) : value;
    return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, inValue(one)]));
  };
  return {
    file: inValue(file),
    variable: (name) => inText(`\${${name}}`),
    unknownIn: (values) => {
      const names = [...JSON.stringify(values).matchAll(MARKED)].map(([, name = ""]) => name);
      return [...new Set(names)].map((name) => {
        const known = /^[\w.:/@,+-]+$/.exec(defaults.get(name) ?? "")?.[0];
        return {
          message: `the value of ${name} is not in the file`,
          help: "import the output of docker compose config, or give it",
          options: [`--env ${name}=${known ?? "<value>"}`],
        };
      });
    },
  };
}

export const hasUnknown = (text: string): boolean => text.includes(MARK);

/** A text with its unknown variables as the file has them. */
export const asWritten = (text: string): string => text.replace(MARKED, "$${$1}");
