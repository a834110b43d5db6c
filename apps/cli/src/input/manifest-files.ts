import type { Dirent } from "node:fs";
import { readdir, realpath, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Diagnostic, Manifest, Position } from "@mesh/declaration";
import { formatDiagnostic, parseManifestsYaml } from "@mesh/declaration/yaml";
import { badInput, badText, cannot } from "../errors/command-error.ts";
import { frameLines } from "../errors/report.ts";
import { paintFor } from "../output/paint.ts";
import { namesText } from "../output/table.ts";
import type { Surroundings } from "../runtime/surroundings.ts";
import { several } from "./options.ts";
import { nameOfGiven, readGivenText } from "./text-files.ts";

/** `-f FILE`, several times or with several files after it; each command of manifests takes it. */
export const fileOption = [
  "-f, --file <file>",
  "a manifest file or a folder of them, may be given several times; - reads standard input",
  several,
] as const;

export const recursiveOption = ["-R, --recursive", "read folders recursively"] as const;

/** How to search for files. */
export interface Looking {
  readonly recursive?: boolean | undefined;
}

export interface GivenFiles extends Looking {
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
  looking: Looking = {},
): Promise<readonly ManifestFile[]> {
  const files: string[] = [];
  for (const file of given) files.push(...(await filesAt(file, surroundings, looking)));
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
  looking: Looking = {},
): Promise<readonly GivenManifest[]> {
  const read = await readManifestFiles(files, surroundings, looking);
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
export function manifestName(manifest: Manifest): string {
  switch (manifest.kind) {
    case "Module":
      return `module/${manifest.module}`;
    case "Job":
      return `job/${manifest.name}`;
    case "CronJob":
      return `cronjob/${manifest.name}`;
  }
}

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

/** The files that a name stands for: itself, or the manifests of a folder. */
async function filesAt(
  file: string,
  surroundings: Surroundings,
  { recursive = false }: Looking,
): Promise<readonly string[]> {
  if (file === "-") return [file];
  if (!(await isFolder(file, surroundings))) return [file];
  const found = await manifestsIn(file, surroundings, recursive);
  if (found.length > 0) return found;
  const deeper = recursive ? [] : await manifestsIn(file, surroundings, true);
  const help =
    deeper.length === 0 ? undefined : `add -R to include subfolders, such as ${deeper[0]}`;
  throw badInput("usage.file", `${file} has no file *.yaml, *.yml or *.json`, help);
}

const isFolder = (path: string, surroundings: Surroundings): Promise<boolean> =>
  stat(resolve(surroundings.workingDirectory, path)).then(
    (found) => found.isDirectory(),
    () => false,
  );

const isHidden = ({ name }: Dirent): boolean => name.startsWith(".") || name === "node_modules";

async function entriesOf(folder: string, surroundings: Surroundings): Promise<readonly Dirent[]> {
  const entries = await readdir(resolve(surroundings.workingDirectory, folder), {
    withFileTypes: true,
  }).catch((error: Error) => {
    throw cannot("file", `${folder} cannot be read: ${error.message}`);
  });
  return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
}

async function manifestsIn(
  folder: string,
  surroundings: Surroundings,
  recursive: boolean,
): Promise<readonly string[]> {
  const found: string[] = [];
  for (const entry of await entriesOf(folder, surroundings)) {
    const path = join(folder, entry.name);
    if (!entry.isDirectory()) found.push(...(/\.(ya?ml|json)$/.test(entry.name) ? [path] : []));
    else if (recursive && !isHidden(entry))
      found.push(...(await manifestsIn(path, surroundings, true)));
  }
  return found;
}

/**
 * The folders below the given ones that hold manifests and are not read: subfolders without `-R`,
 * and links to folders. Hidden folders, such as `.github`, are not listed.
 */
export async function unreadFolders(
  given: readonly string[],
  surroundings: Surroundings,
  { recursive = false }: Looking,
): Promise<readonly { readonly folder: string; readonly isLink: boolean }[]> {
  const real = (file: string): Promise<string> =>
    realpath(resolve(surroundings.workingDirectory, file)).catch(() => file);
  const files = await Promise.all(given.map((file) => filesAt(file, surroundings, { recursive })));
  const read = new Set(await Promise.all(files.flat().map(real)));
  const unread: { folder: string; isLink: boolean }[] = [];
  const visit = async (folder: string): Promise<void> => {
    for (const entry of await entriesOf(folder, surroundings).catch(() => [])) {
      const path = join(folder, entry.name);
      if (isHidden(entry) || !(await isFolder(path, surroundings))) continue;
      if (recursive && entry.isDirectory()) await visit(path);
      else {
        const found = await manifestsIn(path, surroundings, true).catch(() => [path]);
        const isRead = (await Promise.all(found.map(real))).every((one) => read.has(one));
        if (!isRead) unread.push({ folder: path, isLink: !entry.isDirectory() });
      }
    }
  };
  for (const file of given) await visit(file);
  return unread;
}
