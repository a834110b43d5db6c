import type { JobTemplate } from "@mesh/declaration";
import { isPlainMap } from "@mesh/input";
import { normalizeMountPath } from "@mesh/kubernetes";
import { hostPathOf, type Project } from "./compose-project.ts";
import { flagOf, otherFields, textOf } from "./compose-values.ts";
import type { HostMount, Taken } from "./entry.ts";
import { createNames, plainName } from "./names.ts";

/** The name of the volume claim for a named volume. */
type ClaimFor = (source: string) => string;

/** What gives the sources of mounts their meaning. */
export interface VolumeContext {
  readonly project: Project;
  readonly claimFor: ClaimFor;
}

interface Mount {
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
  readonly otherOptions: readonly string[];
}

const MAX_CLAIM_NAME = 63;

/** Jobs share a claim exactly if they shared its source. */
export function createClaimNames(): ClaimFor {
  const nameFor = createNames(MAX_CLAIM_NAME);
  const claims = new Map<string, string>();
  return (source) => {
    const claim = claims.get(source) ?? nameFor(plainName(source) || "data");
    claims.set(source, claim);
    return claim;
  };
}

/** Bind mounts as host folders, and named volumes as claims, which are empty at first. */
export function takeVolumes(volumes: unknown, { project, claimFor }: VolumeContext): Taken {
  const mounts: HostMount[] = [];
  const claims: NonNullable<JobTemplate["volumeClaims"]>[number][] = [];
  const notes: string[] = [];
  for (const mount of mountsOf(volumes)) {
    const { source, readOnly, otherOptions } = mount;
    const target = normalizeMountPath(mount.target);
    const obstacle = obstacleOf(mount);
    if (otherOptions.length > 0) {
      notes.push(`these options of the mount ${target} are left out: ${otherOptions.join(", ")}`);
    }
    const path = hostPathOf(source, project);
    const unmounted = `${source || "a temporary volume"} is not mounted at ${target}`;
    if (obstacle !== undefined) {
      notes.push(`${unmounted}: ${obstacle}`);
    } else if (path !== undefined || source.startsWith("$")) {
      // A variable is refused later, with all others.
      mounts.push({ path: path ?? source, target, readOnly });
    } else if (isHostPath(source)) {
      notes.push(`${unmounted}: write its absolute path,\nor import docker compose config`);
    } else {
      const claim = claimFor(source);
      claims.push({ claim, target, ...(readOnly ? { readOnly } : {}) });
      notes.push(
        `${source} is the volume claim ${claim} here, which is empty: copy what it needs,\n` +
          "or mount the path that docker volume inspect shows, and import again",
      );
    }
  }
  return { template: claims.length === 0 ? {} : { volumeClaims: claims }, notes, mounts };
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
    // A colon in a variable or after a drive letter separates nothing.
    const parts = String(volume).match(/(?:^[A-Za-z]:\\|\$\{[^}]*\}|[^:])+/g) ?? [];
    const [source = "", target = "", mode = "rw"] = parts.length === 1 ? ["", ...parts] : parts;
    const options = mode.split(",");
    const otherOptions = options.filter((option) => !/^(?:ro|rw|z|Z)$/.test(option));
    return { source, target, readOnly: options.includes("ro"), otherOptions };
  });
}

const MOUNT_FIELDS = [
  "type",
  "source",
  "target",
  "read_only",
  "bind.create_host_path",
  "volume.nocopy",
];

/** Whether a mount gives the container the time zone of its host. */
export function isZoneMount({ target }: Pick<Mount, "target">): boolean {
  return /^\/etc\/(?:localtime|timezone|TZ)$/.test(target);
}

const isHostPath = (source: string): boolean => !/^\w[\w.-]*$/.test(source);

/** A compose file does not say whether a host path is a file, so its name has to. */
const FILES = [
  /[^/]\.(?!(?:d|com|org|net|git|daily|hourly|weekly|monthly)$)[a-z]\w*$/i,
  /\/\.(?:env|\w*rc|pgpass|htpasswd|htaccess|s3cfg|gitconfig|profile)$/,
  /^\/etc\/(?:hosts|hostname|passwd|group|shadow|machine-id|os-release|aliases|\w+rc)$/,
  /\/(?:[A-Z][a-z]+file|crontab|id_[a-z0-9]+|known_hosts|authorized_keys)$/,
  /\/(?:s?bin|\.ssh|\.aws|\.kube|cron\.d|crontabs|run\/secrets)\/[^/]+$/,
];

/** What to do about a mount that is no folder, or none that a host can offer. */
export function obstacleOf(mount: Pick<Mount, "source" | "target">): string | undefined {
  const { source, target } = mount;
  if (source === "") return "write to /tmp, or add a volume claim";
  if (!isHostPath(source)) return undefined;
  if (isZoneMount(mount)) return "set TZ under environment";
  if (/^\/(?:dev|proc|sys|usr\/share\/zoneinfo|etc\/ssl\/certs)(?:\/|$)|\.sock$/.test(source)) {
    return "a Job has no access to the system files and sockets of its host";
  }
  const isFolder = source.endsWith("/") || target.endsWith("/");
  if (isFolder || !FILES.some((file) => file.test(target) || file.test(source))) return undefined;
  return "put this file into the image, or make it a secret;\nfor a folder, end its path with /";
}
