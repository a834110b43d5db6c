import { nearestName } from "@mesh/input";
import { badInput } from "../errors/command-error.ts";

/** Everything that can be listed, with the other spellings that are understood. */
const spellings = {
  jobs: ["job"],
  cronjobs: ["cronjob", "cj"],
  modules: ["module", "mod"],
  nodes: ["node", "no"],
  claims: ["claim", "volumeclaims", "volumeclaim", "pvc"],
  tasks: ["task"],
  runs: ["run"],
  events: ["event", "ev"],
  namespaces: ["namespace", "ns"],
  secrets: ["secret"],
} as const;

export type Resource = keyof typeof spellings;

export const ALL_RESOURCES = Object.keys(spellings) as readonly Resource[];

/** The resource that a word means, among those the command takes. */
export function resourceOf<R extends Resource>(word: string, allowed: readonly R[]): R | undefined {
  const typed = word.toLowerCase();
  return allowed.find(
    (name) => name === typed || (spellings[name] as readonly string[]).includes(typed),
  );
}

/** Like `resourceOf`, but throws for an unknown word, and suggests the nearest. */
export function parseResource<R extends Resource>(word: string, allowed: readonly R[]): R {
  const found = resourceOf(word, allowed);
  if (found !== undefined) return found;
  const typed = word.toLowerCase();
  const near = nearestName(typed, [...allowed, ...allowed.map(singular)]);
  throw badInput(
    "usage.resource",
    `"${word}" is not a valid resource type for this command`,
    near === undefined
      ? `one of: ${allowed.join(", ")}`
      : `did you mean ${near}? (${allowed.join(", ")})`,
  );
}

/** The singular form: `jobs` → `job`. */
export function singular(resource: Resource): string {
  return resource.slice(0, -1);
}

/** Makes a string a valid name: lower-case letters and digits, with hyphens for all else. */
export function plainName(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-+|-+$/g, "");
}
