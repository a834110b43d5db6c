import type { Diagnostic, Manifest, Position } from "@mesh/declaration";
import { formatDiagnostic, parseManifestsYaml } from "@mesh/declaration/yaml";
import { Option } from "commander";
import { badInput, badText } from "../errors/command-error.ts";
import { frameLines } from "../errors/report.ts";
import { paintFor } from "../output/paint.ts";
import { namesText } from "../output/table.ts";
import type { Surroundings } from "../runtime/surroundings.ts";
import { findManifestFiles, type SearchOptions } from "./manifest-folders.ts";
import { several } from "./options.ts";
import { nameOfGiven, readGivenText } from "./text-files.ts";

/** `-f FILE`, several times or with several files after it; each command of manifests takes it. */
export const fileOption = [
  "-f, --file <file>",
  "a manifest file, or a folder with its subfolders; repeatable; - reads standard input",
  several,
] as const;

/** `-R` is accepted as in kubectl, and changes nothing: subfolders are always read. */
export const recursiveOption = (): Option => new Option("-R, --recursive").hideHelp();

export interface GivenFiles {
  readonly file?: readonly string[];
}

/** The files of `-f a b c`: the first is the option's, the others are what a shell put after it. */
export function filesOf(
  command: string,
  { file = [] }: GivenFiles,
  more: readonly string[],
): readonly string[] {
  if (file.length > 0) return [...file, ...more];
  throw badInput(
    "usage.file",
    "no manifest file specified",
    `mesh ${command} -f ${more.length === 0 ? "FILE" : more.join(" ")}`,
  );
}

/** The files of a command that takes them as arguments, with `-f`, or both. */
export function filesOrArguments(
  command: string,
  { file = [] }: GivenFiles,
  more: readonly string[],
): readonly string[] {
  return filesOf(command, { file: [...file, ...more] }, []);
}

/** One file with the manifests it holds; `source` is the text that diagnostics point into. */
interface ManifestFile {
  readonly file: string;
  readonly source: string;
  readonly manifests: readonly Manifest[];
  readonly places: readonly Position[];
  readonly diagnostics: readonly Diagnostic[];
}

/**
 * Reads files in the order given, and those of a folder by name; `-` is standard input. Errors are
 * returned as diagnostics, including a manifest that appears in two files.
 */
export async function readManifestFiles(
  given: readonly string[],
  surroundings: Surroundings,
  search: SearchOptions = {},
): Promise<readonly ManifestFile[]> {
  const files = await findManifestFiles(given, surroundings, search);
  const read: ManifestFile[] = [];
  const dates = { now: surroundings.now(), zones: surroundings.zones };
  for (const file of files) {
    const source = await readGivenText(file, surroundings);
    read.push({ file: nameOfGiven(file), source, ...parseManifestsYaml(source, dates) });
  }
  return withRepeated(read);
}

/** Adds an error for each manifest that an earlier file also has. */
function withRepeated(files: readonly ManifestFile[]): readonly ManifestFile[] {
  const known = new Map<string, string>();
  return files.map((one) => {
    const repeated = one.manifests.flatMap((manifest, at): readonly Diagnostic[] => {
      const name = manifestName(manifest);
      const start = one.places[at] as Position;
      const first = known.get(name);
      if (first === undefined) {
        known.set(name, `${one.file}:${start.line}:${start.column}`);
        return [];
      }
      const length = name.length - name.indexOf("/") - 1;
      const end = { ...start, offset: start.offset + length, column: start.column + length };
      const message = `${name} is given twice: the first is at ${first}`;
      const help = "remove one of the two, or rename it";
      const range = { start, end };
      return [{ code: "manifest.duplicate", severity: "error", message, range, help }];
    });
    return { ...one, diagnostics: [...one.diagnostics, ...repeated] };
  });
}

/** A manifest and the file that has it. */
export interface GivenManifest {
  readonly file: string;
  readonly manifest: Manifest;
}

/**
 * All manifests of all files. Throws with every error of every file if any is invalid, so that
 * nothing is half applied.
 */
export async function readGoodManifests(
  files: readonly string[],
  surroundings: Surroundings,
  search: SearchOptions = {},
): Promise<readonly GivenManifest[]> {
  const read = await readManifestFiles(files, surroundings, search);
  const errors = read.flatMap((one) => framesOf(one, "error"));
  if (errors.length > 0) {
    const diagnostics = read.flatMap((one) => one.diagnostics);
    throw badText(diagnostics, errors, {
      message: `${errorCount(errors.length)}; nothing was sent`,
    });
  }
  const warnings = read.flatMap((one) => framesOf(one, "warning"));
  for (const line of frameLines(warnings, paintFor(surroundings.terminal)))
    surroundings.terminal.err(line);
  return read.flatMap(({ file, manifests }) => manifests.map((manifest) => ({ file, manifest })));
}

/** `1 error`, `3 errors`. */
export function errorCount(count: number): string {
  return `${count} ${count === 1 ? "error" : "errors"}`;
}

/** The diagnostics of one severity as code frames; `unpinnedFrames` has those of images. */
export function framesOf(file: ManifestFile, severity: Diagnostic["severity"]): readonly string[] {
  return file.diagnostics
    .filter((one) => one.severity === severity && (severity === "error" || one.code !== UNPINNED))
    .map((diagnostic) => formatDiagnostic(diagnostic, { text: file.source, file: file.file }));
}

/** A manifest's kind and name, such as `module/kometa`. */
export const manifestName = (manifest: Manifest): string =>
  `${manifest.kind.toLowerCase()}/${ownName(manifest)}`;

/** A manifest's name without its kind. */
export const ownName = (manifest: Manifest): string =>
  manifest.kind === "Module" ? manifest.module : manifest.name;

const UNPINNED = "image.not-pinned";

/** One warning for all Jobs and CronJobs whose image can change unnoticed, and how to pin one. */
export function unpinnedFrames(manifests: readonly Manifest[]): readonly string[] {
  const users = new Map<string, readonly string[]>();
  for (const manifest of manifests) {
    if (manifest.kind === "Module") continue;
    const { image } = manifest.kind === "Job" ? manifest : manifest.jobTemplate;
    if (image.includes("@")) continue;
    users.set(image, [...(users.get(image) ?? []), manifestName(manifest)]);
  }
  const [first] = users.keys();
  if (first === undefined) return [];
  const many = users.size === 1 ? "an image is" : `${users.size} images are`;
  const frame = [
    `warning[${UNPINNED}]: ${many} not pinned by digest, so another image can run unnoticed`,
    ...Array.from(users, ([image, names]) => `  ${image}: ${namesText(names)}`),
    `   = help: docker pull ${first} prints its digest: write ${first}@sha256:...`,
  ];
  return [frame.join("\n")];
}
