import type { Manifest } from "@mesh/declaration";
import { formatManifestYaml } from "@mesh/declaration/yaml";
import { type Entry, type Fault, hasMoved, type NextStart, nextStarts } from "@mesh/importers";
import { findSecrets, formatDiagnostic } from "@mesh/input";
import { badInput, CommandError } from "../errors/command-error.ts";
import { parseCount } from "../input/instants.ts";
import { nameOfGiven } from "../input/text-files.ts";
import { type Paint, printable } from "../output/paint.ts";
import { type Column, tableLines } from "../output/table.ts";
import { type Clockface, localText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import { show } from "../runtime/command-context.ts";
import { offerLines } from "./offer-lines.ts";
import { writeManifests } from "./write-files.ts";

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
  { entries, ...source }: Source & { readonly entries: readonly Entry[] },
): Promise<void> {
  const { surroundings, json } = context;
  const limit = parseCount(options.count, { option: "--count", least: 0, most: 1000, usual: 3 });
  const search = { after: surroundings.now(), limit, zones: surroundings.zones };
  const next = entries.map((entry) => nextStarts(entry, search));
  const manifests = entries.flatMap((entry) =>
    entry.manifests.map((manifest) => ({ manifest, text: documentOf(manifest, entry) })),
  );
  const documents = manifests.map(({ text }) => text);
  const written =
    options.into === undefined ? [] : await writeManifests(manifests, options.into, surroundings);
  const data = entries.map((entry, at) => ({
    place: entry.place,
    manifests: entry.manifests,
    notes: entry.notes,
    steps: entry.steps,
    faults: entry.faults,
    ...(entry.offers && { offers: entry.offers }),
    next: next[at],
  }));
  const printed = manifests.length === 0 ? [] : [documents.join("---\n").trimEnd()];
  show(context, data, () => (options.into === undefined ? printed : written));
  const summary = () => [
    ...skippedLines(entries),
    ...comparison(context, next.flat(), source),
    ...stepLines(entries),
    ...offerLines(entries).map(printable),
  ];
  const lines = json ? [] : summary();
  const isIncomplete = entries.some(({ faults }) => faults.length > 0);
  for (const line of lines) surroundings.terminal.err(line);
  if (isIncomplete && lines.at(-1)) surroundings.terminal.err("");
  if (isIncomplete) throw leftOut(entries, source);
  if (manifests.length === 0) {
    throw badInput("import.empty", `${nameOfGiven(source.file)} contains nothing to import`);
  }
}

/** The notes of what has neither a manifest, whose comments would show them, nor an error. */
function skippedLines(entries: readonly Entry[]): readonly string[] {
  const skipped = entries.filter(({ manifests, faults }) => manifests.length + faults.length === 0);
  const lines = merged("note", skipped, ({ notes }) => notes);
  return lines.length === 0 ? [] : [...lines, ""];
}

/** Steps also go to standard error: nobody sees comments that are piped to `mesh apply`. */
function stepLines(entries: readonly Entry[]): readonly string[] {
  const lines = merged("to do", entries, ({ steps }) => steps);
  return lines.length === 0 ? [] : ["", ...lines];
}

/** Each text once, after all the places that have it. */
function merged(
  label: string,
  entries: readonly Entry[],
  textsOf: (entry: Entry) => readonly string[],
): readonly string[] {
  const places = new Map<string, Set<string>>();
  for (const entry of entries)
    for (const text of textsOf(entry))
      places.set(text, (places.get(text) ?? new Set()).add(entry.place));
  return [...places].flatMap(([text, all]) =>
    `${label}: ${listOf([...all])}: ${text.replaceAll("\n", "\n  ")}`.split("\n").map(printable),
  );
}

const MOST_PLACES = 10;

function listOf(places: readonly string[]): string {
  const rest = places.length - MOST_PLACES;
  return places.slice(0, MOST_PLACES).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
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

/** Reports what was left out, with exit code 3 if anything else was imported. */
function leftOut(entries: readonly Entry[], { file, text }: Source): CommandError {
  const failed = entries.filter(({ faults }) => faults.length > 0);
  const found = failed.flatMap(({ faults }) => faults);
  const causes = new Map<string, { fault: Fault; places: Set<string> }>();
  for (const fault of found) {
    const key = JSON.stringify([fault.message, fault.help, fault.range]);
    const cause = causes.get(key) ?? { fault, places: new Set() };
    cause.places.add(fault.pointer ?? "");
    causes.set(key, cause);
  }
  // The length is unchanged, so that offsets stay valid.
  const shown = findSecrets(text, "script").reduce(
    (rest, { start, end }) => rest.slice(0, start).padEnd(end, "*") + rest.slice(end),
    text,
  );
  const frames = [...causes.values()].map(({ fault, places }) =>
    formatDiagnostic(
      { ...fault, pointer: listOf([...places]) },
      { text: shown, file: nameOfGiven(file) },
    ),
  );
  const isPartial = entries.some(({ manifests }) => manifests.length > 0);
  const imported = isPartial ? "all else" : "nothing";
  return new CommandError({
    exitCode: isPartial ? 3 : 2,
    code: "import.left-out",
    message: `left out: ${listOf(failed.map(({ place }) => place))}; ${imported} was imported`,
    help: rerunAdvice(found),
    diagnostics: found,
    frames,
  });
}

/** All options that the next run needs. Those that give something up are listed apart. */
function rerunAdvice(faults: readonly Fault[]): string | undefined {
  const unique = (words: readonly string[]): string => [...new Set(words)].join(" ");
  const options = unique(faults.flatMap((fault) => fault.options ?? []));
  const accepted = unique(
    faults.flatMap(({ options, accept }) => (accept && !options ? `--accept ${accept}` : [])),
  );
  const parts = [
    options && `run the command again with ${options}`,
    accepted && `if these differences do not matter, add ${accepted}`,
  ];
  return parts.filter(Boolean).join("; ") || undefined;
}

/** A manifest as YAML, below what it was and what changes. */
function documentOf(manifest: Manifest, entry: Entry): string {
  const { place, original } = entry;
  const points = [...new Set([...entry.steps, ...entry.notes])].flatMap((note) =>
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
