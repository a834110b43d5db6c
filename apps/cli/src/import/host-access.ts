import { posix } from "node:path";
import { formatYaml } from "@mesh/declaration/yaml";
import {
  type Entry,
  type HostMount,
  isPathWithin,
  isUserName,
  offersOf,
  type RunAs,
} from "@mesh/importers";
import { badInput } from "../errors/command-error.ts";

/** The values of `--folder` and `--run-as`. */
export function parseHostAccess(flags: {
  readonly folder?: readonly string[];
  readonly runAs?: string;
}): { readonly folders: readonly HostMount[]; readonly runAs: RunAs | undefined } {
  const folders = (flags.folder ?? []).map(parseFolder);
  for (const inner of folders) {
    const outer = folders.find((one) => one !== inner && isPathWithin(inner.path, one.path));
    if (outer === undefined) continue;
    const message = `--folder: ${inner.path} is part of ${outer.path}, and mounts cannot be nested`;
    throw badInput("usage.volume", message, "name only the outer one, or folders side by side");
  }
  if (flags.runAs === undefined) return { folders, runAs: undefined };
  const [, uid, gid] = /^(\d{1,9}):(\d{1,9})$/.exec(flags.runAs) ?? [];
  if (uid === undefined || gid === undefined) {
    const message = `--run-as: ${JSON.stringify(flags.runAs)} is not UID:GID`;
    throw badInput("usage.user", message, "give the numbers that id prints, such as 1000:1000");
  }
  if (folders.length === 0) {
    const help =
      "add a folder, such as the home, or set user in the manifest to one that the host offers";
    throw badInput("usage.user", "--run-as needs a --folder", help);
  }
  return { folders, runAs: { uid: Number(uid), gid: Number(gid) } };
}

/** The value of `--user`. */
export function parseUser(flags: {
  readonly user?: string;
  readonly system?: boolean;
}): string | undefined {
  const { user, system } = flags;
  if (user === undefined) return undefined;
  if (system) {
    throw badInput("usage.user", "with --system, each line names its user", "remove --user");
  }
  if (isUserName(user)) return user;
  const message = `--user: ${JSON.stringify(user)} is not the name of an account`;
  throw badInput("usage.user", message, "give the name, and the ids with --run-as");
}

/** The lines to add to a host's file for the imported Jobs, after what to do with them. */
export function offerLines(entries: readonly Entry[]): readonly string[] {
  const offers = offersOf(entries);
  const sections = Object.entries(offers).flatMap(([section, named]) => {
    const lines = Object.entries(named).map(([name, one]) => `    ${flow(name)}: ${flow(one)}`);
    return lines.length === 0 ? [] : [`  ${section}:`, ...lines];
  });
  if (sections.length === 0) return [];
  const lacksIds = Object.values(offers.folders).some(({ uid }) => uid === undefined);
  return [
    "",
    "The Jobs wait for a node with these offers. Add them to its /etc/mesh/agent.yaml,",
    "and restart its agent. If several nodes offer the same names, select one with --on.",
    ...(lacksIds ? ["Jobs run unprivileged: add uid and gid to a folder that needs them."] : []),
    "",
    "offers:",
    ...sections,
  ];
}

/** A scalar, or a map of scalars, as one line of YAML. */
function flow(value: unknown): string {
  if (typeof value === "object" && value !== null) {
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    return `{${fields.map(([key, field]) => `${flow(key)}: ${flow(field)}`).join(", ")}}`;
  }
  const scalar = formatYaml([value]).slice("- ".length, -1);
  // Between braces, a block and these indicators need quotes as well.
  return /^["']/.test(scalar) || !/[\n,:?[\]{}]/.test(scalar) ? scalar : JSON.stringify(value);
}

function parseFolder(text: string): HostMount {
  const [, given, mode] = /^(\/[^:]*)(?::(ro|rw))?$/.exec(text) ?? [];
  const path = given === undefined ? "/" : posix.resolve(given);
  if (path !== "/") return { path, target: path, readOnly: mode === "ro" };
  throw badInput(
    "usage.volume",
    `--folder: ${JSON.stringify(text)} is not PATH or PATH:ro`,
    "give an absolute path below /, such as /srv/photos:ro; the Job sees it at the same path",
  );
}
