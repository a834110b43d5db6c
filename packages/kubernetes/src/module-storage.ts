import type { ContainerResource, ModuleManifest, Volume } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { checkMounts, noteClaim, type Storage } from "./mounts.ts";
import { checkSubdomain } from "./names.ts";
import type { Reporter } from "./reporter.ts";

/** The name of the volume for the module's ConfigMap. */
const FILES_VOLUME = "files";

const READABLE = 0o644;
const EXECUTABLE = 0o755;

/**
 * The mounts of a module's container. A directory is mounted from the claim that the caller has
 * given for it. The module's files in that directory are mounted from its ConfigMap.
 */
export function mountsOf(
  reporter: Reporter,
  path: Path,
  manifest: ModuleManifest,
  container: ContainerResource,
  claims: Readonly<Record<string, string>>,
): readonly Storage[] {
  const storage: Storage[] = [];
  const added = new Set<string>();
  const add = (name: string, volume: object, mount: Storage["mount"]): void => {
    storage.push({ ...(added.has(name) ? {} : { volume: { name, ...volume } }), mount });
    added.add(name);
  };
  const configMap = {
    name: `${manifest.module}-files`,
    ...fileModes(manifest, container),
  };
  for (const [index, volume] of (container.volumes ?? []).entries()) {
    const place = [...path, "volumes", index];
    const files = filesAt(manifest, volume.source);
    const isFile = files[0]?.suffix === "";
    const claim = isFile ? undefined : claimFor(manifest, volume.source, claims);
    if (claim !== undefined) {
      const { name, subPath } = claim;
      checkSubdomain(reporter, [...place, "source"], name, "a PersistentVolumeClaim");
      const volumeName = volumeNameOf(name, claims);
      if (!added.has(volumeName)) noteClaim(reporter, place, name);
      add(
        volumeName,
        { persistentVolumeClaim: { claimName: name } },
        mountOf(volumeName, {
          mountPath: volume.target,
          readOnly: volume.readOnly ?? false,
          ...(subPath === "" ? {} : { subPath }),
        }),
      );
    } else if (!isFile && !(volume.readOnly === true && files.length > 0)) {
      reportMissingClaim(reporter, place, manifest, volume);
      // The export has failed, but the target must still be checked.
      storage.push({ mount: { name: "", mountPath: volume.target, readOnly: false } });
    }
    if (files.length > 0 && volume.readOnly !== true) noteReadOnlyFiles(reporter, place);
    for (const { key, suffix } of files) {
      add(
        FILES_VOLUME,
        { configMap },
        mountOf(FILES_VOLUME, {
          mountPath: volume.target === "/" && !isFile ? suffix : `${volume.target}${suffix}`,
          subPath: key,
          readOnly: true,
        }),
      );
    }
  }
  checkMounts(reporter, [...path, "volumes"], storage);
  return storage;
}

/** The module's files that a container mounts, once for each volume that contains them. */
export function mountedFiles(
  manifest: ModuleManifest,
  { volumes = [] }: ContainerResource,
): readonly MountedFile[] {
  return volumes.flatMap(({ source }) => filesAt(manifest, source));
}

/** The mode of a file in a pod. Root owns the file there, so every user gets the owner's access. */
export function modeOf(mode = "0640"): number {
  return (Number.parseInt(mode, 8) & 0o100) === 0 ? READABLE : EXECUTABLE;
}

/** The `items` of the ConfigMap's volume, if the container mounts an executable file. */
function fileModes(
  manifest: ModuleManifest,
  container: ContainerResource,
): { items?: readonly object[] } {
  const files = mountedFiles(manifest, container);
  const modes = new Map(files.map(({ key, mode }) => [key, mode]));
  if (![...modes.values()].includes(EXECUTABLE)) return {};
  return { items: [...modes].map(([key, mode]) => ({ key, path: key, mode })) };
}

export function isInDirectory(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`);
}

function mountOf<T extends { readonly mountPath: string }>(
  name: string,
  mount: T,
): T & { name: string } {
  return { name, ...mount };
}

/** The name of the volume for a claim. A claim's name can be too long for it, or have dots. */
function volumeNameOf(claim: string, claims: Readonly<Record<string, string>>): string {
  if (/^[a-z0-9-]{1,57}$/.test(claim)) return `claim-${claim}`;
  return `volume-${Object.values(claims).indexOf(claim)}`;
}

/** A file of the module that a volume contains. */
export interface MountedFile {
  /** Its position in the module's resources. */
  readonly index: number;
  /** Its key in the module's ConfigMap. */
  readonly key: string;
  /** The rest of the path after the source of the volume: empty, or beginning with a slash. */
  readonly suffix: string;
  readonly mode: number;
  readonly content: string;
}

/** The module's files at or under `source`. */
function filesAt({ resources }: ModuleManifest, source: string): readonly MountedFile[] {
  return resources
    .flatMap((resource, index) => (resource.type === "file" ? { ...resource, index } : []))
    .flatMap(({ index, path, mode, content }, position) => {
      if (!isInDirectory(path, source)) return [];
      const suffix = path.slice(source.length);
      return { index, key: `file-${position}`, suffix, mode: modeOf(mode), content };
    });
}

/** The claim of the nearest directory that contains `source`, and the path inside it. */
function claimFor(
  manifest: ModuleManifest,
  source: string,
  claims: Readonly<Record<string, string>>,
): { name: string; subPath: string } | undefined {
  for (const directory of directoriesAround(manifest, source)) {
    const name = Object.hasOwn(claims, directory) ? claims[directory] : undefined;
    if (name !== undefined) return { name, subPath: source.slice(directory.length + 1) };
  }
  return undefined;
}

/** The module's directories that contain `source`, nearest first. */
function directoriesAround({ resources }: ModuleManifest, source: string): readonly string[] {
  return resources
    .flatMap((resource) => (resource.type === "directory" ? [resource.path] : []))
    .filter((path) => isInDirectory(source, path))
    .sort((a, b) => b.length - a.length);
}

/** Only a read-only directory with files of the module can do without a claim. */
function reportMissingClaim(
  reporter: Reporter,
  place: Path,
  manifest: ModuleManifest,
  { source }: Volume,
): void {
  const [directory = source] = directoriesAround(manifest, source);
  reporter.fail("kubernetes.volume", [...place, "source"], {
    message: "a host's directory cannot be a volume in Kubernetes",
    found: JSON.stringify(source),
    help: `give a PersistentVolumeClaim for it: --claim ${directory}=NAME`,
  });
}

function noteReadOnlyFiles(reporter: Reporter, place: Path): void {
  reporter.warn("kubernetes.file", place, {
    message: "the module's files come from a ConfigMap, so a write to one of them fails",
    help: "if the container writes to one, let it copy the file first",
  });
}
