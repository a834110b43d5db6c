// Recognizes the format of a file, so that the wrong one is refused by name, not line by line.

/** A format of schedules, and how its files get into Mesh. */
export interface FileFormat {
  /** With its article: `a systemd timer`. */
  readonly name: string;
  /** The subcommand of `mesh import` that reads it, if there is one. */
  readonly importer?: string;
  readonly help: string;
}

const BY_HAND = "write a CronJob (docs/reference/manifest.md) with";

/** All patterns of a format must match the text without its comments. The first format wins. */
const FORMATS: readonly (FileFormat & { readonly patterns: readonly RegExp[] })[] = [
  {
    name: "a systemd timer",
    patterns: [/^\[(?:Unit|Timer|Service|Install)\]/i, /^[ \t]*\[Timer\]/im],
    help: `${BY_HAND} OnCalendar as schedule, and its service's ExecStart as command`,
  },
  {
    name: "a systemd unit",
    patterns: [/^\[(?:Unit|Service|Install)\]/i],
    help: `${BY_HAND} its timer's OnCalendar as schedule, and ExecStart as command`,
  },
  {
    name: "a Nomad job",
    patterns: [/(?:^|\n)job\s+"?[^\s"]+"?\s*\{|^\{.*"(?:TaskGroups|Periodic)"\s*:/s],
    help: `${BY_HAND} the cron of its periodic block as schedule, and its task's image`,
  },
  {
    name: "a GitHub Actions workflow",
    patterns: [/^["']?on["']?\s*:/m, /^jobs\s*:|^\s+-\s+cron\s*:/m],
    help: `${BY_HAND} its cron as schedule, and an image that runs its steps`,
  },
  {
    name: "a Vercel configuration",
    patterns: [/^\{.*"crons"\s*:\s*\[/s],
    help: `${BY_HAND} each entry's schedule, and a command that requests its path`,
  },
  readBy("ofelia", "an Ofelia INI file", /^\[\s*(?:global|job-[a-z-]+)\b/i),
  readBy("kubernetes", "a Kubernetes file", /^apiVersion:\s/m),
  readBy("compose", "a Compose file", /^services:/m),
];

/** The format of a file, if its text shows it. A crontab has no mark. */
export function formatOf(text: string): FileFormat | undefined {
  const lines = text.split(/\r\n?|\n/).filter((line) => !/^\s*(?:[#;]|\/\/|$)/.test(line));
  const content = lines.join("\n").trim();
  return FORMATS.find(({ patterns }) => patterns.every((pattern) => pattern.test(content)));
}

function readBy(importer: string, name: string, pattern: RegExp) {
  return { name, importer, patterns: [pattern], help: `use mesh import ${importer}` };
}
