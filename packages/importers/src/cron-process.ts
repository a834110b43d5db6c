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
 * Tools such as gpg start these on demand and leave them running, without work. The brackets keep
 * `pkill -f ssh-agent` from matching this script.
 */
const IDLE_DAEMONS = "[g]pg-agent|[k]eyboxd|[d]irmngr|[s]cdaemon|[s]sh-agent|[d]bus-daemon";

/**
 * On a host, daemons outlive the run, so only the session counts. This shell and its parent, which
 * leads the session, are two of its members.
 */
const HAS_WORK_ON_HOST = [
  "  has_work() {",
  "    set -- /proc/[0-9]*/stat",
  '    [ "$(command -p cat "$@" | command -p grep -c ") [^Z] [0-9]* [0-9]* $PPID ")" -gt 2 ]',
  "  } 2>/dev/null",
];

/** Nothing outlives a container, so its daemons count too. */
const HAS_WORK_IN_CONTAINER = [
  "  has_work() {",
  "    for mesh_file in /proc/[0-9]*/comm; do",
  '      case $mesh_file in /proc/1/* | "/proc/$$/"*) continue; esac',
  '      read -r mesh_name <"$mesh_file" || return 0',
  `      case $mesh_name in ${IDLE_DAEMONS}) ;; *) return 0; esac`,
  "    done",
  "    false",
  "  } 2>/dev/null",
];

/**
 * The first process of a container must pass on a request to stop, which a shell does only in
 * `wait`. After `&` the line would ignore SIGINT, so it runs in a subshell that ends its parent,
 * and the shell waits for the reader of its exit code.
 */
const RUN = [
  "if [ $$ = 1 ] && command -p mkfifo /dev/shm/mesh-code 2>/dev/null; then",
  "  trap 'mesh_code=143; kill -TERM -1 2>/dev/null' TERM",
  '  (read -r code || exit; read -r _; exit "$code") </dev/shm/mesh-code &',
  `  /bin/sh -c '(kill -PIPE $$; "$@" 3>&-; echo $? >&3); :' cron "$@" 3>/dev/shm/mesh-code`,
  "  wait $!",
  'else "$@"; fi',
];

/**
 * The loop asks twice, because one scan can miss the child of a process that forks and exits. At
 * the end, a container's idle daemons get a second to remove their sockets.
 */
const RUN_AND_WAIT = [
  "# Runs the line, and waits for what it starts in the background.",
  'if [ "$PPID" -gt 1 ]; then',
  ...HAS_WORK_ON_HOST,
  "else",
  ...HAS_WORK_IN_CONTAINER,
  "fi",
  ...RUN,
  "mesh_code=$? mesh_waited=0",
  "while has_work || has_work; do",
  `  [ $((mesh_waited += 1)) != 10 ] || echo "mesh: waiting for the line's background work" >&2`,
  "  command -p sleep 1 || [ $? -gt 128 ] || break",
  "done",
  "[ $$ = 1 ] && kill -TERM -1 2>/dev/null && command -p sleep 1",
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
