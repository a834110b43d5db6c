import type { Manifest, ModuleManifest } from "@mesh/declaration";
import type { ModuleView } from "@mesh/protocol";
import { invalid } from "../errors/api-error.ts";

// A service gets its passwords from its module's files. A file that the users of a node cannot read
// is therefore hidden from read-only tokens too.

const HIDDEN = "[hidden from read-only tokens]\n";

type Resource = ModuleManifest["resources"][number];

/** The view for a read-only token. */
export function withoutPrivateFiles(view: ModuleView): ModuleView {
  if (!view.manifest.resources.some(isPrivateFile)) return view;
  return { ...view, manifest: hidePrivateFiles(view.manifest), hasHiddenFiles: true };
}

/** Replaces the content of each private file, unless `known` has the same at that path. */
export function hidePrivateFiles<M extends Manifest>(manifest: M, known?: ModuleManifest): M {
  if (manifest.kind !== "Module") return manifest;
  const contents = new Map(known?.resources.filter(isFile).map((one) => [one.path, one.content]));
  const resources = manifest.resources.map((one) =>
    isPrivateFile(one) && contents.get(one.path) !== one.content
      ? { ...one, content: HIDDEN }
      : one,
  );
  return { ...manifest, resources };
}

/** Throws for a manifest that was read with a read-only token, which would overwrite its files. */
export function refuseHiddenFiles({ resources }: ModuleManifest): void {
  const index = resources.findIndex((one) => isFile(one) && one.content === HIDDEN);
  if (index === -1) return;
  throw invalid([
    {
      code: "file.hidden",
      severity: "error",
      message: "the file's content is the placeholder that a read-only token gets",
      pointer: `/resources/${index}/content`,
      help: "get the module again with a token that has full access",
    },
  ]);
}

const isFile = (one: Resource): one is Extract<Resource, { type: "file" }> => one.type === "file";

/** A file without a mode has 0640. */
const isPrivateFile = (one: Resource): one is Extract<Resource, { type: "file" }> =>
  isFile(one) && (Number.parseInt(one.mode ?? "0640", 8) & 0o004) === 0;
