import type { JobTemplate } from "@mesh/declaration";
import { isPlainMap } from "@mesh/input";
import type { Draft, Obstacle, Work } from "../model/draft.ts";
import type { HostMount, ImportOptions } from "../model/entry.ts";
import { plainName } from "../model/names.ts";
import { normalizePath } from "../model/paths.ts";
import { hostPathOf, type Project } from "./compose-project.ts";
import { flagOf, otherFields, textOf } from "./compose-values.ts";

/** What a job's container is read with. */
export interface ContainerContext extends Pick<ImportOptions, "volumes"> {
  readonly project: Project;
  readonly draft: Draft;
  /** Leaves the job out for something that only Docker itself can give it. */
  readonly needsDocker: (obstacle: Obstacle) => void;
}

interface Mount {
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
  readonly otherOptions: readonly string[];
}

/**
 * The mounts with the data that they had: a named volume is its folder on the host. `isCompose`
 * says whether a volume's name is a key of the Compose file, or the engine's name.
 */
export function takeVolumes(
  listed: unknown,
  isCompose: boolean,
  { project, draft, volumes = {}, needsDocker }: ContainerContext,
): Pick<Required<Work>, "mounts"> & Pick<JobTemplate, "volumeClaims"> {
  const mounts: HostMount[] = [];
  const volumeClaims: NonNullable<JobTemplate["volumeClaims"]>[number][] = [];
  for (const { source, readOnly, otherOptions, ...mount } of mountsOf(listed)) {
    const target = normalizePath(mount.target);
    const given = Object.hasOwn(volumes, source) ? volumes[source] : undefined;
    const path = given ?? hostPathOf(source, isCompose, project);
    for (const option of otherOptions)
      needsDocker({ message: `the mount ${target} has the option ${option}`, accept: option });
    if (path === "empty") {
      volumeClaims.push({ claim: plainName(source), target, ...(readOnly && { readOnly }) });
    } else if (path !== undefined) {
      mounts.push({ path, target, readOnly });
    } else if (source !== "") {
      draft.leaveOut({
        message: `the file does not say where the host has the data of ${source}`,
        help: "import the output of docker compose --profile '*' config, or give its folder",
        options: [`--volume ${source}=<path>`],
        accept: target,
      });
    } else if (target !== "/tmp") {
      needsDocker({ message: `${target} is a volume of its container alone`, accept: target });
    }
  }
  return { mounts, ...(volumeClaims.length > 0 && { volumeClaims }) };
}

/** Mounts in the short or the long syntax. */
export function mountsOf(volumes: unknown): readonly Mount[] {
  return [volumes ?? []].flat().map((volume) => {
    if (isPlainMap(volume)) {
      return {
        source: textOf(volume.source) ?? "",
        target: textOf(volume.target) ?? "",
        readOnly: flagOf(volume.read_only) === true,
        otherOptions: otherFields(volume, MOUNT_FIELDS),
      };
    }
    // A colon after a drive letter separates nothing.
    const parts = String(volume).match(/(?:^[A-Za-z]:\\|[^:])+/g) ?? [];
    const [source = "", target = "", mode = "rw"] = parts.length === 1 ? ["", ...parts] : parts;
    const options = mode.split(",");
    const otherOptions = options.filter((option) => !HARMLESS_MODE.test(option));
    return { source, target, readOnly: options.includes("ro"), otherOptions };
  });
}

const HARMLESS_MODE = /^(?:ro|rw|z|Z|nocopy|cached|delegated|consistent|r?private)$/;

const MOUNT_FIELDS = [
  "type",
  "source",
  "target",
  "read_only",
  "consistency",
  "bind.create_host_path",
  "bind.selinux",
  "volume.nocopy",
];

/** Whether a mount gives the container the time zone of its host. */
export function isZoneMount({ target }: Pick<Mount, "target">): boolean {
  return /^\/etc\/(?:localtime|timezone|TZ)$/.test(target);
}
