// Ofelia's configuration file: INI in the dialect of Git, with one section for each job.
import type { Obstacle } from "../model/draft.ts";
import { NOTIFY, type OfeliaJob, type OtherSection } from "./setup.ts";

interface Section {
  readonly type: string;
  readonly name: string;
  readonly line: number;
  readonly values: Map<string, string[]>;
  readonly notes: string[];
  readonly faults: Obstacle[];
}

const HEADER = /^\[\s*([\w-]+)(?:\s+"((?:\\.|[^"\\])*)"|\s+([^\s"\]]+))?\s*\]\s*(?:[;#].*)?$/;
const SETTING = /^([a-z][\w-]*)\s*(?:=\s*(.*)|[;#].*)?$/is;
/** Settings that can be repeated. Of any other, the last one counts. */
const LISTS: ReadonlySet<string> = new Set(["volume", "environment", "volumes-from"]);

/** The jobs of a file as if they were labels, and entries for all else in it. */
export function readOfeliaIni(text: string): {
  readonly jobs: readonly OfeliaJob[];
  readonly others: readonly OtherSection[];
} {
  const jobs: OfeliaJob[] = [];
  const others: OtherSection[] = [];
  for (const section of sectionsOf(text)) {
    const { type, name, line, values, faults } = section;
    const place = `line ${line}`;
    if (faults.length > 0) {
      others.push({ place, obstacles: faults });
    } else if (type.startsWith("job-") && name !== "") {
      jobs.push(jobOf(section));
    } else if (values.size > 0) {
      const message = `[${type}] is not imported: ${[...values.keys()].join(", ")}`;
      const isSetting = type === "global" || type === "docker";
      const obstacles = isSetting ? [] : [{ message, accept: type }];
      others.push({ place, obstacles, ...(isSetting && { step: `${message};\n${NOTIFY}` }) });
    }
  }
  return { jobs, others };
}

function jobOf({ type, name, line, values, notes }: Section): OfeliaJob {
  const labels = [...values].map(([key, all]): [string, string] => [
    key,
    LISTS.has(key) && all.length > 1 ? JSON.stringify(all) : (all.at(-1) ?? ""),
  ]);
  return { type, name, holder: "", labels: new Map(labels), section: { line, notes } };
}

/** Sections with the same header are one. An invalid line is an error of its section. */
function sectionsOf(text: string): readonly Section[] {
  const sections = new Map<string, Section>();
  const open = (type: string, name: string, line: number): Section => {
    const key = type === "" ? String(line) : `${type} ${name}`;
    const fresh = { type, name, line, values: new Map(), notes: [], faults: [] };
    const found = sections.get(key) ?? fresh;
    sections.set(key, found);
    return found;
  };
  let section = open("", "", 1);
  for (const { line, content } of linesOf(text)) {
    const [, type, quoted, bare] = HEADER.exec(content) ?? [];
    const [, key, written = "true"] = SETTING.exec(content) ?? [];
    if (type !== undefined) {
      section = open(type.toLowerCase(), quoted ?? bare ?? "", line);
      const isNameless = section.type.startsWith("job-") && section.name === "";
      if (isNameless) section.faults.push(invalid(line, "has a job without a name", HEADER_HELP));
    } else if (content.startsWith("[")) {
      section = open("", "", line);
      section.faults.push(invalid(line, "is not a section header", HEADER_HELP));
    } else if (section.type === "") {
      if (section.faults.length > 0) continue;
      section.faults.push(invalid(line, "is outside any section", HEADER_HELP));
    } else if (key === undefined) {
      section.faults.push(invalid(line, "is not a setting", "write it as name = value"));
    } else {
      addSetting(section, { line, key: key.toLowerCase(), written });
    }
  }
  return [...sections.values()];
}

const HEADER_HELP = 'begin each job with a line such as [job-run "backup"], with straight quotes';

function invalid(line: number, problem: string, help: string): Obstacle {
  return { message: `line ${line} ${problem}`, help };
}

/** The lines that are not blank or comments. A backslash at the end continues a line. */
function linesOf(text: string): readonly { line: number; content: string }[] {
  const lines: { line: number; content: string }[] = [];
  let isContinued = false;
  for (const [index, written] of text.split(/\r\n?|\n/).entries()) {
    const previous = isContinued ? lines.pop() : undefined;
    const content: string = ((previous?.content.slice(0, -1) ?? "") + written).trim();
    if (/^(?:[;#]|$)/.test(content)) {
      isContinued = false;
      continue;
    }
    lines.push({ line: previous?.line ?? index + 1, content });
    isContinued = content.endsWith("\\") && !content.endsWith("\\\\");
  }
  return lines;
}

const ESCAPES: Readonly<Record<string, string>> = { '"': '"', "\\": "\\", n: "\n", t: "\t" };

function addSetting(
  section: Section,
  { line, key, written }: { line: number; key: string; written: string },
): void {
  const [before = ""] = /^(?:\\.?|"(?:\\.|[^"\\])*"|[^"\\;#])*/s.exec(written) ?? [];
  const rest = written.slice(before.length);
  if (rest.startsWith('"')) {
    section.faults.push(invalid(line, "has an unclosed quote", 'close it, or write \\" for one'));
    return;
  }
  if (rest !== "" && (key === "command" || /\S$/.test(before))) {
    section.notes.push(
      `${rest[0]} starts a comment in the ${key} of line ${line}, as in Ofelia;\n` +
        "if it belongs to the value, put the value in double quotes and import again",
    );
  }
  const [, inner] = /^"((?:\\.|[^"\\])*)"$/s.exec(before.trim()) ?? [];
  let value = inner ?? before.trim();
  if (inner === undefined && value.replace(/\\./gs, "").includes('"')) {
    // Without its quotes, `sh -c "a b"` is another command, and hardly the intended one.
    if (key !== "command") value = value.replace(/(\\.)|"/gs, "$1");
    else
      section.notes.push(
        `the quotes in line ${line} are kept, as written; Ofelia 0.3 removed them`,
      );
  }
  const text = value.replace(/\\(.)/gs, (all, escaped: string) => ESCAPES[escaped] ?? all);
  const values = section.values.get(key) ?? [];
  section.values.set(key, values);
  values.push(text);
}
