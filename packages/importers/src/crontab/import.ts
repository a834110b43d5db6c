import { dialectStarts } from "@mesh/cron/crontab";
import type { Diagnostic, JobTemplate } from "@mesh/declaration";
import { finish } from "../finish/entries.ts";
import { createDraft, type Draft, type Obstacle, userWithIds, type Work } from "../model/draft.ts";
import type { Entry, HostMount, ImportOptions } from "../model/entry.ts";
import { numbered } from "../model/names.ts";
import { NEVER_LATE, placementOf, UNRESERVED, UNUSED_IMAGE } from "../model/templates.ts";
import {
  CRON_RULES,
  type CronProgram,
  type CronRules,
  checkProgram,
  programOf,
} from "./cron-programs.ts";
import { locksOf, policyOf, SKIP } from "./flock.ts";
import { nameOfLine } from "./identity.ts";
import { checkInImage, withSettings } from "./image-checks.ts";
import { processOf } from "./process.ts";
import { isError, type Line, readLines } from "./read-lines.ts";
import { hasUserColumn, isUserName, mayHaveUsers, ownerAt } from "./user-column.ts";

interface CrontabOptions extends ImportOptions {
  /** The time zone of the machine that the crontab comes from. */
  readonly timeZone: string;
  /** Whether each line names a user, as in `/etc/crontab`. Detected if absent. */
  readonly userColumn?: boolean | undefined;
  /** Where the crontab was read from, as a hint for `userColumn` and `user`. */
  readonly path?: string | undefined;
  /** Whose lines are imported. */
  readonly user?: string | undefined;
  /** Whether a line without a known user runs on its host as the agent's user. */
  readonly agentUser?: boolean | undefined;
  /** The host folders that every line gets. */
  readonly folders?: readonly HostMount[] | undefined;
  /** The program that ran it. If absent, its header or path can show it. */
  readonly cron?: CronProgram | undefined;
}

/** The options, and what the whole crontab says about its lines. */
interface Context extends CrontabOptions {
  /** The users of the lines that are imported. */
  readonly users: readonly string[];
  readonly mayHaveUsers: boolean;
  readonly folders: readonly HostMount[];
  readonly rules: CronRules;
  readonly lockCounts: ReadonlyMap<string, number>;
}

/** The lines of a crontab as CronJobs, in their order. */
export function importCrontab(text: string, options: CrontabOptions): readonly Entry[] {
  const { path, user = ownerAt(path), image, folders = [] } = options;
  const { cron = programOf(text, path, image) } = options;
  const rules = CRON_RULES[cron ?? "cronie"];
  const { userColumn = rules.isVixie && hasUserColumn(text, path, user) } = options;
  const all = readLines(text, cron ?? "cronie", userColumn);
  const source = text.split("\n").map((line) => line.trim());
  const lockCounts = new Map<string, number>();
  for (const { command = "", environment = {}, timings } of all)
    for (const file of new Set(locksOf(withSettings(command, environment)).map((one) => one.file)))
      lockCounts.set(file, (lockCounts.get(file) ?? 0) + timings.length);
  const isSelected = (line: Line) => (line.user ?? user) === (user ?? line.user);
  const lines = all.filter(isSelected);
  const isDecided = userColumn || !rules.isVixie || (options.userColumn ?? user) !== undefined;
  const context: Context = {
    ...options,
    user,
    cron,
    users: [...new Set(lines.flatMap((line) => line.user ?? user ?? []))],
    mayHaveUsers: !isDecided && mayHaveUsers(lines.flatMap(({ command }) => command ?? [])),
    folders,
    rules,
    lockCounts,
  };
  const drafts = all.map((line) => {
    const at = { place: `line ${line.line}`, original: withComments(source, line.line) };
    const draft = createDraft({ ...at, code: "import.crontab" }, options);
    const errors = line.notes.filter(isError);
    if (!isSelected(line)) draft.notes.push(`it is a line of ${line.user}, not of ${user}`);
    else if (errors[0]?.found === "@reboot") draft.leaveOut(AT_BOOT);
    else if (errors.length > 0) draft.faults.push(...errors.map(betterHelp));
    else if (line.schedule === undefined) draft.notes.push(...line.notes.map((one) => one.message));
    else if (checkFields(line, context, draft)) {
      checkProgram(line, { ...context, source }, draft);
      if (line.written.PATH && !(line.environment?.PATH ?? options.variables?.PATH))
        draft.leaveOut(DOUBTFUL_PATH);
      convert(line, context, draft);
    }
    return draft;
  });
  numberTwins(drafts);
  return finish(drafts, options);
}

function convert(line: Line, context: Context, draft: Draft): void {
  const { image, placement, folders, rules, variables } = context;
  const { schedule = "", command = "", input, timeZone = context.timeZone, dst } = line;
  const user = line.user ?? context.user;
  const settings = { ...variables, ...line.environment };
  const hasImage = image !== undefined;
  const machine = { hasImage, timeZone: context.timeZone, rules };
  const cronCommand = { command, input, user, settings, ...machine };
  const ofLocks = hasImage ? policyOf(withSettings(command, settings), context, draft) : NEVER_LATE;
  if (hasImage) checkInImage(cronCommand, context, draft);
  const template: JobTemplate = {
    image: image ?? UNUSED_IMAGE,
    ...processOf(cronCommand),
    resources: UNRESERVED,
    placement: placementOf(placement, hasImage ? "container" : "host", draft),
  };
  // The name depends on the settings as they are written, so that --cron does not change it.
  const written = processOf({ ...cronCommand, settings: { ...variables, ...line.written } });
  const name = nameOfLine({ ...template, environment: {}, ...written });
  const isLiteral = dst === "Literal" && timeZone !== "UTC";
  const policy = rules.isVixie ? ofLocks : { ...(isLiteral && { dst }), ...SKIP };
  draft.work = { template, mounts: folders, user: accountOf(user, context, draft) };
  draft.heads = line.timings.map((timing) => {
    return { kind: "CronJob", name, ...timing, timezone: timeZone, ...policy };
  });
  draft.startsThere = (search) =>
    line.expressions.length === 0
      ? []
      : dialectStarts(schedule, { dialect: "vixie", ...search, timeZone, dst });
  addNotes(line, context, draft);
}

/** Whether the line has a command. Also checks what decides how it is read, and where it runs. */
function checkFields(line: Line, context: Context, draft: Draft): boolean {
  const code = "crontab.fields";
  if (line.command === undefined) {
    const help = "write the command after the schedule";
    draft.leaveOut({ code, message: "the line has no command", help });
    return false;
  }
  if (line.user !== undefined && !isUserName(line.user)) {
    const [message, help] = ["the line has no user", "add it, or say that no line has one"];
    draft.leaveOut({ code, message, help, options: ["--no-system"] });
    return false;
  }
  if (context.image === undefined && context.placement === undefined) {
    draft.leaveOut({
      message: "nothing says where it runs, and another machine has other files and programs",
      help: "give an --image with its programs, or select the raw-exec node of its machine",
      options: ["--on host=<name>"],
    });
  }
  if (context.mayHaveUsers) {
    draft.leaveOut({
      message: "the first word of its command can be a user or a program",
      help: "say whether each line names a user",
      options: ["<--system|--no-system>"],
    });
  }
  return true;
}

/** The user that a node must offer. `--run-as` gives the ids of one user, and of no other. */
function accountOf(
  user: string | undefined,
  { runAs, users, image, agentUser }: Context,
  draft: Draft,
): Work["user"] {
  if ((user ?? runAs ?? image) === undefined && !agentUser) {
    draft.leaveOut({
      message: "the crontab does not say whose it is",
      help: "add --agent-user if the agent runs as that user and is not root, or name the user",
      options: ["--user <name>"],
    });
  }
  if (user === undefined) return userWithIds(runAs);
  if (runAs === undefined) return user === "root" ? { name: user, uid: 0, gid: 0 } : { name: user };
  if (users.length > 1) {
    draft.leaveOut({
      message: `--run-as has the ids of one user, but the lines belong to ${users.join(", ")}`,
      help: "remove --run-as, or select that user's lines",
      options: ["--user <name>"],
    });
  } else if (runAs.uid === 0 && user !== "root") {
    const help = `remove --run-as, or give the ids that id ${user} prints`;
    draft.leaveOut({ message: `--run-as would run a line of ${user} as root`, help });
  }
  // The offer named root must not get other ids, since other imports name it too.
  return user === "root" ? userWithIds(runAs) : { name: user, ...runAs };
}

function addNotes(line: Line, { image, user, runAs }: Context, { notes, steps }: Draft): void {
  const { environment = {}, written, timings } = line;
  const { MAILTO = "", LOGNAME } = environment;
  const ignored = Object.keys(written).filter((name) => !(name in environment));
  if (ignored.length > 0)
    notes.push(`BusyBox ignored ${ignored.join(", ")}; --env sets a variable`);
  notes.push(...line.notes.map(({ message }) => message));
  if (timings.length > 1) notes.push("it needs two manifests: apply and delete both together");
  if (LOGNAME !== undefined) notes.push("the setting LOGNAME is ignored, as under cron");
  if (image !== undefined) notes.push(`it runs in ${image}, which must have its programs`);
  if ((line.user ?? user ?? runAs) === undefined)
    notes.push(image ? "it runs as an unprivileged user; --user names another" : AS_AGENT);
  if (MAILTO === "") return;
  steps.push(
    `cron mailed its output to ${MAILTO}; here mesh logs shows it,\n` +
      "and an alert reports a failure: docs/fleet/alerts.md",
  );
}

/**
 * Numbers the CronJobs with one identity by their work and then their times. So their order does
 * not matter, and an edit of a time cannot give a line the secret of another.
 */
function numberTwins(drafts: readonly Draft[]): void {
  const timed = drafts.flatMap((draft) =>
    draft.heads.map((head, index) => ({
      draft,
      index,
      head,
      key: JSON.stringify([draft.work?.template, head]),
    })),
  );
  const counts = new Map<string, number>();
  for (const { draft, index, head } of timed.sort((a, b) => (a.key < b.key ? -1 : 1))) {
    const count = counts.get(head.name) ?? 0;
    counts.set(head.name, count + 1);
    draft.heads = draft.heads.with(index, { ...head, name: numbered(head.name, count) });
  }
}

const AS_AGENT = "it runs as the agent's user; under a root agent, without a name and a home";

const DOUBTFUL_PATH: Obstacle = {
  message: "some builds of BusyBox use the setting PATH, and others ignore it",
  options: ["--env PATH=<value>"],
  accept: "path",
};

const AT_BOOT: Obstacle = {
  code: "crontab.no-equal",
  message: "@reboot is no time of day, so the line must stay with its machine",
  help: "start the command from a systemd unit, or leave this line in the crontab",
  accept: "@reboot",
};

/** Replaces advice for callers of the library with advice that someone who imports can follow. */
function betterHelp(diagnostic: Diagnostic): Diagnostic {
  const { advice, ...error } = diagnostic;
  if (!advice?.includes("dialect")) return diagnostic;
  // Removing a field is not enough: programs with six fields also number weekdays differently.
  const help =
    "a crontab has no seconds or year: write a CronJob with this schedule, " +
    "and set its dialect to the program that ran it. For supercronic, remove the last field, " +
    "which is the year; if six remain, the dialect is cron-parser";
  return { ...error, help };
}

const MOST_COMMENTS = 3;

/** The line, and a short comment directly above it; a long one is about the whole crontab. */
function withComments(source: readonly string[], line: number): readonly string[] {
  let from = line - 1;
  while (from > 0 && /^#+\s*[^#\s]/.test(source[from - 1] ?? "")) from--;
  const comments = source.slice(from, line - 1).map((text) => text.replace(/^#+\s*/, ""));
  const isAbout =
    comments.length <= MOST_COMMENTS && !comments.some((text) => /^m\s+h\s/.test(text));
  return [...(isAbout ? comments : []), source[line - 1] ?? ""];
}
