import type { JobTemplate } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { checkMounts, noteClaim, type Storage } from "./mounts.ts";
import type { Reporter } from "./reporter.ts";

/** The volume of a Job's secret files, and its directory in the container. */
export const SECRETS = { name: "secrets", mountPath: "/run/secrets" } as const;

/** The mounts of a Job: its secret files, then its claims. */
export function jobStorage(
  reporter: Reporter,
  path: Path,
  template: JobTemplate,
): readonly Storage[] {
  const storage = [...secretVolume(template), ...claimVolumes(reporter, path, template)];
  checkMounts(reporter, [...path, "volumeClaims"], storage);
  return storage;
}

/** The volume for the secrets that are files in `/run/secrets`. */
function secretVolume({ secrets = [] }: JobTemplate): readonly Storage[] {
  const sources = secrets
    .filter(({ file, env }) => file !== undefined || env === undefined)
    .map(({ name, key = "value", file = name }) => ({
      secret: { name, items: [{ key, path: file }] },
    }));
  if (sources.length === 0) return [];
  const volume = { name: SECRETS.name, projected: { sources } };
  return [{ volume, mount: { ...SECRETS, readOnly: true } }];
}

/** The mounts of claims. Each claim is one volume, because two can keep a pod from starting. */
function claimVolumes(
  reporter: Reporter,
  path: Path,
  { volumeClaims = [] }: JobTemplate,
): readonly Storage[] {
  return volumeClaims.map(({ claim, target, readOnly = false }, index) => {
    const first = volumeClaims.findIndex((one) => one.claim === claim);
    const mount = { name: `claim-${first}`, mountPath: target, readOnly };
    if (first !== index) return { mount };
    noteClaim(reporter, [...path, "volumeClaims", index], claim);
    return { volume: { name: mount.name, persistentVolumeClaim: { claimName: claim } }, mount };
  });
}
