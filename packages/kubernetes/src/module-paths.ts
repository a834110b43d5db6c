// A host creates a module's directories and files with their modes. Kubernetes has only what a
// container mounts.

import type { DirectoryResource, FileResource, ModuleManifest, Volume } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { isInDirectory, modeOf } from "./module-storage.ts";
import type { Reporter } from "./reporter.ts";

/** Reports the directories, files and modes that a host creates and Kubernetes does not. */
export function checkModulePaths(reporter: Reporter, { resources }: ModuleManifest): void {
  const volumes = resources.flatMap((one) => (one.type === "container" ? (one.volumes ?? []) : []));
  const files = resources.filter((one) => one.type === "file");
  resources.forEach((resource, index) => {
    const place = ["resources", index];
    if (resource.type === "file") checkFile(reporter, place, resource, volumes);
    if (resource.type === "directory") checkDirectory(reporter, place, resource, volumes, files);
  });
}

function checkFile(
  reporter: Reporter,
  place: Path,
  { path, mode }: FileResource,
  volumes: readonly Volume[],
): void {
  if (!volumes.some(({ source }) => isInDirectory(path, source))) {
    reporter.warn("kubernetes.file", [...place, "path"], unmounted(`file ${path}`));
    return;
  }
  if (mode === undefined) return;
  const [given, exported] = [Number.parseInt(mode, 8), modeOf(mode)];
  const message = `the mode ${mode} becomes ${formatMode(exported)}, since root owns the file`;
  if ((given & 0o044) === 0) {
    reporter.refuse("kubernetes.file", [...place, "mode"], {
      message: `${message}, so it is no longer private`,
      help: `write mode: "${formatMode(given | 0o040)}" if others may read it in a ConfigMap`,
    });
  } else if (given !== exported) {
    reporter.warn("kubernetes.file", [...place, "mode"], {
      message,
      help: "if a program requires this mode, let the container copy the file first",
    });
  }
}

function checkDirectory(
  reporter: Reporter,
  place: Path,
  { path, mode }: DirectoryResource,
  volumes: readonly Volume[],
  files: readonly FileResource[],
): void {
  const around = volumes.find(({ source }) => isInDirectory(path, source));
  // Mounting a volume or a file creates the directories above it.
  const isCreated =
    volumes.some(({ source }) => isInDirectory(source, path)) ||
    (around !== undefined && files.some((file) => isInDirectory(file.path, path)));
  if (isCreated) {
    if (mode === undefined) return;
    reporter.warn("kubernetes.volume", [...place, "mode"], {
      message: `the mode ${mode} is not exported: the volume decides the directory's mode`,
      help: "if a program requires this mode, let it create a directory inside the volume",
    });
  } else if (around === undefined) {
    reporter.warn("kubernetes.volume", [...place, "path"], unmounted(`directory ${path}`));
  } else {
    const target = around.target.replace(/\/$/, "") + path.slice(around.source.length);
    reporter.refuse("kubernetes.volume", [...place, "path"], {
      message: `Kubernetes does not create ${target} inside the volume ${around.target}`,
      help: `add the volume {source: ${path}, target: ${target}} to the container`,
    });
  }
}

function unmounted(what: string): { message: string; help: string } {
  return {
    message: `Kubernetes does not create the ${what}, because no container mounts it`,
    help: "if a container needs it, add it to its volumes",
  };
}

function formatMode(mode: number): string {
  return mode.toString(8).padStart(4, "0");
}
