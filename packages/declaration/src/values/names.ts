import { isLabel, quote } from "@mesh/input";
import type { Problem } from "../model/finding.ts";

const RESERVED: ReadonlySet<string> = new Set(["root", "daemon", "docker", "sudo", "nobody"]);
const OF_SCHEDULES = /-[0-9]{12}$/;
const MAX_LABEL = 63;

/**
 * The maximum length of a schedule's name. It leaves room for the time in the names of its runs.
 */
export const MAX_SCHEDULE_NAME = 40;

/** The account of a module on its host. */
export function accountOf(module: string): string {
  return `mesh-${module}`;
}

/** Checks that a name is a DNS-1123 label with at most `most` characters. */
export function checkLabel(
  name: string,
  what: string,
  most: number = MAX_LABEL,
): Problem | undefined {
  if (isLabel(name, most)) return undefined;
  const simpler = name
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-+|-+$/g, "");
  const isFree = simpler !== "" && !isReserved(simpler) && !OF_SCHEDULES.test(simpler);
  const usable = isFree && simpler.length <= most;
  return {
    code: "name.invalid",
    message:
      name.length > most
        ? `${what} has ${name.length} characters, but at most ${most} are allowed`
        : `${what} can have only lower-case letters, digits and hyphens between them`,
    found: quote(name),
    help: usable ? `write ${simpler}` : "use a name such as report-2",
  };
}

/**
 * Checks a Job's name. An ending of a hyphen and 12 digits is reserved for the runs of schedules.
 */
export function checkJobName(name: string): Problem | undefined {
  const invalid = checkLabel(name, "a Job's name");
  if (invalid !== undefined || !OF_SCHEDULES.test(name)) return invalid;
  return {
    code: "name.reserved",
    message: "names that end in a hyphen and 12 digits are reserved for the runs of schedules",
    found: quote(name),
    help: "use a different ending",
  };
}

function isReserved(name: string): boolean {
  return RESERVED.has(name) || name.startsWith("mesh-");
}

/**
 * Rejects a name that the host reserves, such as `root` or `mesh-*`. Call it before the other
 * checks of a name, so that its more specific message is the one reported.
 */
export function checkReserved(name: string, what: string): Problem | undefined {
  if (!isReserved(name)) return undefined;
  return {
    code: "account.reserved",
    message: `${what} cannot be ${quote(name)}: this name is reserved for the host`,
    found: quote(name),
    help: "use another name for the module; its account and owner have the same name",
  };
}

/** Checks that an account or owner is the module's own. */
export function checkScoped(name: string, own: string, what: string): Problem | undefined {
  if (name === own) return undefined;
  return {
    code: "account.not-scoped",
    message: `${what} must be the module's own`,
    found: quote(name),
    allowed: [own],
    help: `write ${own}; in a manifest you can also remove the field`,
  };
}

/** Checks the name of a secret or of a key in it, which becomes the name of a file. */
export function checkFileName(name: string, what: string): Problem | undefined {
  if (/^[A-Za-z0-9_-][A-Za-z0-9._-]{0,252}$/.test(name)) return undefined;
  return {
    code: "name.invalid",
    message: `${what} can have only letters, digits, dots, hyphens and underscores`,
    found: quote(name),
    help: "use at most 253 of these characters, and do not begin with a dot",
  };
}

const LABEL_WORD = "[A-Za-z0-9](?:[A-Za-z0-9._-]{0,61}[A-Za-z0-9])?";
const LABEL_DOMAIN = "[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?/";
const PLACEMENT_WORDS = {
  key: new RegExp(`^(?:${LABEL_DOMAIN})?${LABEL_WORD}$`),
  value: new RegExp(`^(?:${LABEL_WORD})?$`),
} as const;

/** Checks the key or value of a node label in `placement`. */
export function checkPlacementWord(word: string, part: "key" | "value"): Problem | undefined {
  if (PLACEMENT_WORDS[part].test(word)) return undefined;
  const letters = "use at most 63 letters and digits, and between them . _ or -";
  return {
    code: `placement.${part}`,
    message: `this is not a valid ${part} of a node label`,
    found: quote(word),
    help: part === "key" ? `${letters}; a domain and / can come before them` : letters,
  };
}
