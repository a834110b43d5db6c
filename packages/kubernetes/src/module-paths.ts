import type { ModuleManifest } from "@mesh/declaration";
import { isInDirectory, modeOf } from "./module-storage.ts";
import type { Reporter } from "./reporter.ts";

/** Warns of the directories, files and modes that a host creates and Kubernetes does not. */
export function warnOfHostPaths(reporter: Reporter, { resources }: ModuleManifest): void {
  const sources = resources.flatMap((one) =>
    one.type === "container" ? (one.volumes ?? []).map(({ source }) => source) : [],
  );
  resources.forEach((resource, index) => {
    if (resource.type === "container") return;
    const { type, path, mode } = resource;
    const code = type === "file" ? "kubernetes.file" : "kubernetes.volume";
    const isMounted = sources.some((source) =>
      type === "file" ? isInDirectory(path, source) : isInDirectory(source, path),
    );
    if (!isMounted) {
      reporter.warn(code, ["resources", index, "path"], {
        message: `Kubernetes does not create the ${type} ${path}, because no container mounts it`,
        help: "if a container needs it, add it to its volumes",
      });
    } else if (mode !== undefined && type === "directory") {
      reporter.warn(code, ["resources", index, "mode"], {
        message: `the mode ${mode} is not exported: the volume decides the directory's mode`,
        help: "if the container needs this mode, let it run chmod",
      });
    } else if (mode !== undefined && Number.parseInt(mode, 8) !== modeOf(mode)) {
      reporter.warn(code, ["resources", index, "mode"], {
        message: `the mode ${mode} becomes 0${modeOf(mode).toString(8)}, since root owns the file`,
        help: "if a program requires a private file, let the container copy it first",
      });
    }
  });
}
