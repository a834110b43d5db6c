import { existsSync } from "node:fs";
import { mkdir, open, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Diagnostic, Manifest } from "@mesh/declaration";
import { formatManifestYaml } from "@mesh/declaration/yaml";
import {
  type Entry,
  hasMoved,
  hideSecrets,
  maskEntrySecrets,
  type NextStart,
  nextStarts,
  secretAdvice,
} from "@mesh/importers";
import { formatDiagnostic } from "@mesh/input";
import { badInput, CommandError, cannot } from "../errors/command-error.ts";
import { parseCount } from "../input/instants.ts";
import { errorCount, manifestName } from "../input/manifest-files.ts";
import { nameOfGiven } from "../input/text-files.ts";
import { type Paint, printable } from "../output/paint.ts";
import { type Column, tableLines } from "../output/table.ts";
import { type Clockface, localText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import { show } from "../runtime/command-context.ts";
import type { Surroundings } from "../runtime/surroundings.ts";
import { offerLines } from "./host-access.ts";

/** The output options of an import. */
export interface ReportOptions {
  readonly into?: string;
  readonly count: string;
}

/** What was read, and how the starts of the other program are called in the table. */
export interface Source {
  readonly file: string;
  readonly text: string;
  readonly before: string;
  /** The time zone of the clock that the table shows. */
  readonly timeZone: string;
}

/** Outputs the imported manifests, a comparison of start times, and what was left out. */
export async function reportImport(
  context: Context,
  options: ReportOptions,
  { entries: given, ...source }: Source & { readonly entries: readonly Entry[] },
): Promise<void> {
  const { surroundings, json } = context;
  const entries = given.map(maskEntrySecrets);
  const limit = parseCount(options.count, { option: "--count", least: 0, most: 1000, usual: 3 });
  const search = { after: surroundings.now(), limit, zones: surroundings.zones };
  const next = entries.map((entry) => nextStarts(entry, search));
  const found = entries.flatMap((entry) => entry.faults);
  const manifests = entries.flatMap((entry) =>
    entry.manifests.map((manifest) => ({ manifest, text: documentOf(manifest, entry) })),
  );
  const documents = manifests.map(({ text }) => text);
  const written =
    options.into === undefined ? [] : await writeManifests(manifests, options.into, surroundings);
  const data = entries.map((entry, at) => ({
    place: entry.place,
    manifests: entry.manifests,
    notes: notesOf(entry),
    warnings: entry.warnings ?? [],
    faults: entry.faults,
    ...(entry.offers && { offers: entry.offers }),
    next: next[at],
  }));
  const printed = manifests.length === 0 ? [] : [documents.join("---\n").trimEnd()];
  show(context, data, () => (options.into === undefined ? printed : written));
  if (!json) for (const line of warningLines(entries)) surroundings.terminal.err(printable(line));
  if (!json)
    for (const line of comparison(context, next.flat(), source)) surroundings.terminal.err(line);
  if (!json) for (const line of secretLines(entries)) surroundings.terminal.err(printable(line));
  if (!json) for (const line of offerLines(entries)) surroundings.terminal.err(printable(line));
  if (found.length > 0) throw leftOut(found, manifests.length, source);
  if (manifests.length === 0) {
    throw badInput("import.empty", `${nameOfGiven(source.file)} contains nothing to import`);
  }
}

function notesOf({ warnings = [], notes }: Entry): readonly string[] {
  return [...warnings, ...notes];
}

/** Warnings also go to standard error: nobody sees comments that are piped to `mesh apply`. */

function warningLines(entries: readonly Entry[]): readonly string[] {
  const places = new Map<string, string[]>();
  for (const { place, warnings = [] } of entries) {
    for (const text of warnings) places.set(text, [...(places.get(text) ?? []), place]);
  }
  const lines = [...places].flatMap(([text, all]) =>
    `warning: ${all.join(", ")}: ${text.replaceAll("\n", "\n  ")}`.split("\n"),
  );
  return lines.length === 0 ? [] : [...lines, ""];
}

function comparison(
  { paint, surroundings }: Context,
  starts: readonly NextStart[],
  { before, timeZone }: Source,
): readonly string[] {
  if (starts.length === 0) return [];
  const moved = starts.filter(hasMoved).length;
  const compared = starts.filter(({ there }) => there !== undefined).length;
  const unknown = starts.length - compared;
  const matching = unknown === 0 ? "All start times match." : "All compared start times match.";
  const result = moved === 0 ? matching : `Changed: ${moved} of ${compared} start times.`;
  return [
    ...startLines(starts, { before, paint, reader: { timeZone, zones: surroundings.zones } }),
    "",
    ...(compared === 0 ? [] : [paint(result, moved === 0 ? "green" : "yellow")]),
    ...(unknown === 0
      ? []
      : [`Not compared: ${unknown} of ${starts.length} start times; see the notes.`]),
  ];
}

/** The starts as a table, with the clock of the reader, and a mark at each that has moved. */
function startLines(
  starts: readonly NextStart[],
  { before, reader, paint }: { before: string; reader: Clockface; paint: Paint },
): readonly string[] {
  const clock = (time: string | undefined) =>
    time === undefined ? undefined : localText(Date.parse(time), reader);
  const colour = (start: NextStart) => (hasMoved(start) ? "yellow" : undefined);
  const columns: readonly Column<NextStart>[] = [
    { title: "FROM", text: ({ place }) => place },
    { title: before, text: ({ there }) => clock(there) },
    { title: "MESH START", text: ({ here }) => clock(here), colour },
    { title: "AS", text: ({ name }) => name },
  ];
  return tableLines(starts, columns, paint);
}

/** Lists the secrets that the manifests now contain, and where they belong instead. */
function secretLines(entries: readonly Entry[]): readonly string[] {
  const holders = entries.filter(({ secrets = [] }) => secrets.length > 0);
  if (holders.length === 0) return [];
  const names = new Set(holders.flatMap(({ secrets = [] }) => secrets));
  const locations = holders.map(({ place }) => place).join(", ");
  return ["", `warning: ${locations}: ${secretAdvice([...names], holders[0])}`].flatMap((text) =>
    text.split("\n"),
  );
}

/** Reports what was left out, with exit code 3 if anything else was imported. */
function leftOut(
  found: readonly Diagnostic[],
  manifests: number,
  { file, text }: Source,
): CommandError {
  // The length is unchanged, so that offsets stay valid.
  const { text: shown } = hideSecrets(text, (value) => "*".repeat(value.length));
  const place = { text: shown, file: nameOfGiven(file) };
  const frames = found.map((diagnostic) => formatDiagnostic(diagnostic, place));
  const imported = manifests === 0 ? "nothing" : "all else";
  return new CommandError({
    exitCode: manifests === 0 ? 2 : 3,
    code: "import.left-out",
    message: `${errorCount(found.length)}; ${imported} was imported`,
    diagnostics: found,
    frames,
  });
}

/** A manifest as YAML, below what it was and what changes. */
function documentOf(manifest: Manifest, entry: Entry): string {
  const { place, original } = entry;
  const points = notesOf(entry).flatMap((note) =>
    note.split("\n").map((line, at) => `${at === 0 ? "-" : " "} ${oneLine(line)}`),
  );
  const comment = [`From ${place}:`, ...original].map(oneLine).concat(points);
  const lines = comment.map((text) => `# ${text}`.trimEnd());
  return `${lines.join("\n")}\n${formatManifestYaml(manifest)}`;
}

/** Makes a string safe for a YAML comment and a terminal, by removing control characters. */
function oneLine(text: string): string {
  return text.replace(/\s+/g, " ").replace(UNSAFE, "\ufffd").trim();
}

const UNSAFE = /[\p{Cc}\p{Cf}\p{Surrogate}\u2028\u2029\ufffe\uffff]/gu;

/**
 * Writes each manifest into a file of its own, named after it, and returns a line for each. Writes
 * none if one of the files is there already: it may hold changes that somebody made by hand.
 */
async function writeManifests(
  manifests: readonly { readonly manifest: Manifest; readonly text: string }[],
  folder: string,
  surroundings: Surroundings,
): Promise<readonly string[]> {
  const files = manifests.map(({ manifest, text }) => {
    const [, name = ""] = manifestName(manifest).split("/");
    return { manifest, text, path: join(folder, `${name}.yaml`) };
  });
  const place = (path: string): string => resolve(surroundings.workingDirectory, path);
  const there = files.filter(({ path }) => existsSync(place(path)));
  if (there.length > 0) {
    const names = there.map(({ path }) => path).join(", ");
    throw badInput("import.exists", `${names} exists; nothing was written`, "use another folder");
  }
  const made: string[] = [];
  try {
    await mkdir(place(folder), { recursive: true });
    for (const { path, text } of files) {
      const file = await open(place(path), "wx");
      made.push(place(path));
      await file.writeFile(text).finally(() => file.close());
    }
  } catch (error) {
    // A partial set of files would block the next attempt.
    for (const path of made) await rm(path, { force: true });
    const message = `nothing was written to ${folder}: ${(error as Error).message}`;
    throw cannot("import.write", message, "free disk space or use another folder");
  }
  return files.map(({ path, manifest }) => `${path}: ${manifestName(manifest)}`);
}
