// Cron prepares a process before it starts a line: the user's variables, home and umask. An
// entrypoint does the same, so that the line stays as it was written.
import type { JobTemplate } from "@mesh/declaration";

/** A line of a crontab with what cron knew when it started it. */
export interface CronCommand {
  readonly command: string;
  readonly input?: string | undefined;
  /** A valid account name. If absent, the user is the one who runs the Job. */
  readonly user?: string | undefined;
  /** The settings above the line. */
  readonly environment: Readonly<Record<string, string>>;
  /** Whether it runs in an image of its own, which has neither the user's home nor cron's PATH. */
  readonly hasImage: boolean;
}

/** The fields that run a line as cron did. A known user is in the Job's environment. */
export function processOf(line: CronCommand): Partial<JobTemplate> {
  const { user, environment, hasImage } = line;
  const path = hasImage || "PATH" in environment ? "" : ' PATH="/usr/bin:/bin:$PATH"';
  const steps = [
    ...(user === undefined ? OWN_USER : []),
    `export SHELL="$0"${path}; umask 022`,
    ...("HOME" in environment ? ['cd "$HOME" || exit'] : hasImage ? [] : OWN_HOME),
    'exec "$0" "$@"',
  ];
  return {
    entrypoint: ["/bin/sh", "-c", `${steps.join("\n")}\n`],
    command: [environment.SHELL ?? "/bin/sh", "-c", withInput(line)],
    waitForBackground: true,
  };
}

/** A namespace's account has no name, and an empty one would turn `/srv/$LOGNAME` into `/srv`. */
const OWN_USER = [
  "LOGNAME=$(command -p id -un 2>/dev/null) || LOGNAME=$(command -p id -u)",
  `export LOGNAME USER="\${USER:-$LOGNAME}"`,
];

/** The run's own folder is deleted afterwards, so without a home, a write must fail instead. */
const OWN_HOME = [
  'eval "HOME=~$LOGNAME"; cd "$HOME" 2>/dev/null || {',
  '  echo "mesh: cannot enter the home of $LOGNAME, so relative paths fail" >&2',
  "  command -p mkdir -m 500 .no-home 2>/dev/null && cd .no-home; }",
];

function withInput({ command, input }: CronCommand): string {
  if (input === undefined) return command;
  let end = "END";
  while (input.split("\n").includes(end)) end += "_";
  return `{\n${command}\n} <<'${end}'\n${input}${end}\n`;
}
