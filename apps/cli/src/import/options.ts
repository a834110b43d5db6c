import { posix } from "node:path";
import {
  CRON_PROGRAMS,
  type CronProgram,
  type HostMount,
  type ImportOptions,
  isUserName,
  type RunAs,
} from "@mesh/importers";
import { isPathWithin } from "@mesh/input";
import { badInput } from "../errors/command-error.ts";
import { parseZone } from "../input/instants.ts";
import { parseConstraint } from "../input/options.ts";
import type { Surroundings } from "../runtime/surroundings.ts";
import type { ReportOptions } from "./report.ts";

/** The flags of all imports, as they were typed. */
export interface ImportFlags extends ReportOptions {
  readonly image?: string;
  readonly on?: readonly string[];
  readonly tz?: string;
  readonly runAs?: string;
  readonly env?: readonly string[];
  readonly volume?: readonly string[];
  readonly entrypoint?: readonly string[];
  readonly accept?: readonly string[];
  readonly system?: boolean;
  readonly folder?: readonly string[];
  readonly user?: string;
  readonly agentUser?: boolean;
  readonly cron?: string;
  readonly compose?: string;
  readonly ofeliaVersion?: string;
  readonly viaDocker?: boolean;
}

export function parseImportOptions(flags: ImportFlags, surroundings: Surroundings): ImportOptions {
  const { image, on, tz, runAs, env, volume, entrypoint, accept } = flags;
  if (accept?.includes("")) throw badInput("usage.pair", "--accept needs a value");
  return {
    image,
    placement: on?.map(parseConstraint),
    timeZone: tz === undefined ? undefined : parseZone(tz, surroundings),
    runAs: runAs === undefined ? undefined : parseIds(runAs),
    variables: pairsOf("--env", env, /^([A-Za-z_]\w*)=(.*)$/s, "NAME=VALUE"),
    volumes: pairsOf("--volume", volume, /^([^=]+)=(empty|\/.+?)\/*$/, "NAME=/PATH or NAME=empty"),
    entrypoints: pairsOf("--entrypoint", entrypoint, /^([^=]+)=(.*)$/, "IMAGE=PROGRAM"),
    accept,
  };
}

export function parseCrontabOptions({ folder = [], user, agentUser, cron }: ImportFlags): {
  readonly folders: readonly HostMount[];
  readonly user: string | undefined;
  readonly agentUser: boolean | undefined;
  readonly cron: CronProgram | undefined;
} {
  if (user !== undefined && !isUserName(user)) {
    const message = `--user: ${JSON.stringify(user)} is not the name of an account`;
    throw badInput("usage.user", message, "give the name, and the ids with --run-as");
  }
  const program = CRON_PROGRAMS.find((one) => one === cron);
  if (cron !== program) {
    const message = `--cron: ${JSON.stringify(cron)} is not a known program`;
    throw badInput("usage.cron", message, `use one of ${CRON_PROGRAMS.join(", ")}`);
  }
  return { folders: outerFolders(folder.map(parseFolder)), user, agentUser, cron: program };
}

export function parseOfeliaVersion({ ofeliaVersion: version }: ImportFlags): string | undefined {
  if (version === undefined || /^v?\d+\.\d/.test(version)) return version;
  const message = `--ofelia-version: ${JSON.stringify(version)} is not a version`;
  throw badInput("usage.number", message, "give one such as 0.3.22 or 0.4");
}

function pairsOf(option: string, given: readonly string[] = [], pattern: RegExp, form: string) {
  const pairs = given.map((text) => {
    const [, name, value = ""] = pattern.exec(text) ?? [];
    if (name !== undefined) return [name, value] as const;
    throw badInput("usage.pair", `${option} needs the form ${form}`, `write ${option} ${form}`);
  });
  return Object.fromEntries(pairs);
}

function parseIds(text: string): RunAs {
  const [, uid, gid] = /^(\d{1,9}):(\d{1,9})$/.exec(text) ?? [];
  if (uid !== undefined && gid !== undefined) return { uid: Number(uid), gid: Number(gid) };
  const message = `--run-as: ${JSON.stringify(text)} is not UID:GID`;
  throw badInput("usage.user", message, "give the numbers that id prints, such as 1000:1000");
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

/** The folders without those that another one covers. A read-only one covers no writable one. */
function outerFolders(folders: readonly HostMount[]): readonly HostMount[] {
  return folders.filter((inner, index) => {
    const outer = folders.find((one, other) =>
      one.path === inner.path ? other < index : isPathWithin(inner.path, one.path),
    );
    if (outer === undefined || outer.readOnly === inner.readOnly) return outer === undefined;
    if (inner.readOnly && outer.path !== inner.path) return true;
    const message = `--folder: ${inner.path} is part of ${outer.path}, and mounts cannot be nested`;
    throw badInput("usage.volume", message, "name only the outer one, or folders side by side");
  });
}

/** Refuses a volume or an image that the source does not mention, as after a typing error. */
export function checkMentioned({ volumes, entrypoints }: ImportOptions, source: string): void {
  for (const [option, given = {}] of Object.entries({ volume: volumes, entrypoint: entrypoints })) {
    // The name of a volume can begin with its kind or its Job, and a path can hold a variable.
    const name = Object.keys(given).find((one) => !source.includes(posix.basename(one)));
    if (name === undefined) continue;
    const help = "use a name that the import prints without this option";
    throw badInput("usage.pair", `--${option}: the source has no ${name}`, help);
  }
}
