// Cron prepares a process before it starts a line: the user's variables, home and umask. It also
// lets background work finish. An entrypoint does the same, so that the line stays as it was
// written, and every agent and engine can run it.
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

/** The entrypoint and the command that run a line as cron did. */
export function processOf(line: CronCommand): Pick<JobTemplate, "entrypoint" | "command"> {
  const { user, environment, hasImage } = line;
  const steps = [
    user === undefined ? OWN_USER : `LOGNAME='${user}'`,
    '[ "$USER" ] || USER=$LOGNAME',
    'export LOGNAME USER SHELL="$1"',
    ...(hasImage || "PATH" in environment ? [] : ['PATH="/usr/bin:/bin:$PATH"']),
    "umask 022",
    ...homeSteps(line),
    ...RUN_AND_WAIT,
  ];
  return {
    entrypoint: ["/bin/sh", "-c", `${steps.join("\n")}\n`, "cron"],
    command: [environment.SHELL ?? "/bin/sh", "-c", withInput(line)],
  };
}

/** A namespace's account has no name, and an empty one would turn `/srv/$LOGNAME` into `/srv`. */
const OWN_USER = "LOGNAME=$(command -p id -un 2>/dev/null) || LOGNAME=$(command -p id -u)";

/**
 * Every process that the line starts inherits descriptor 7, and `$(…)` reads it to its end. The
 * first process of a container can wait for daemons too, and must pass on a request to stop.
 */
const RUN_AND_WAIT = [
  "# Runs the line, and waits for what it starts in the background.",
  'if [ $$ != 1 ]; then exec 3>&1; exit "$("$@" 7>&1 >&3 3>&-; echo $?)"; fi',
  "trap 'mesh_code=143; kill -TERM -1' TERM",
  '"$@" & wait $!; mesh_code=$?',
  "while kill -0 -1 2>/dev/null; do command -p sleep 1 || [ $? -gt 128 ] || break; done",
  'exit "$mesh_code"',
];

/** The run's own folder is deleted afterwards, so without a home, a write must fail instead. */
function homeSteps({ environment, hasImage }: CronCommand): readonly string[] {
  if ("HOME" in environment) return ['cd "$HOME" || exit'];
  if (hasImage) return [];
  return [
    'eval "HOME=~$LOGNAME"',
    'if ! cd "$HOME" 2>/dev/null; then',
    '  echo "mesh: cannot enter the home of $LOGNAME, so relative paths fail" >&2',
    "  command -p mkdir -m 500 .no-home 2>/dev/null && cd .no-home",
    "fi",
  ];
}

function withInput({ command, input }: CronCommand): string {
  if (input === undefined) return command;
  let end = "END";
  while (input.split("\n").includes(end)) end += "_";
  return `{\n${command}\n} <<'${end}'\n${input}${end}\n`;
}
