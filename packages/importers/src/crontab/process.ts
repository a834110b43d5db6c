// Cron prepares a process before it starts a line: variables, umask and home. An entrypoint does
// the same, so that the line stays as it was written. On a host it reads the machine's settings
// when the line runs, because the import may run on another machine.
import type { JobTemplate } from "@mesh/declaration";
import { anyOf, MAX_COMMAND, program } from "../shell/programs.ts";
import { dependsOnUser } from "./user-dependence.ts";

/** A line of a crontab with what cron knew when it started it. */
export interface CronCommand {
  readonly command: string;
  readonly input?: string | undefined;
  /** A valid account name. If absent, the user is the one who runs the Job. */
  readonly user?: string | undefined;
  /** The settings above the line. */
  readonly settings: Readonly<Record<string, string>>;
  /** The time zone of its machine. */
  readonly timeZone: string;
  /** Whether it runs in an image of its own, which has nothing of the machine. */
  readonly hasImage: boolean;
  /** Whether its cron sets `USER` beside `LOGNAME`. Debian's does not. */
  readonly setsUser: boolean;
}

/** Settings that the entrypoint replaces. */
const NOT_PASSED = /^(?:SHELL|LOGNAME)$/;

/** The fields that run a line as cron did. */
export function processOf(line: CronCommand): Partial<JobTemplate> {
  const { user, settings, hasImage, timeZone } = line;
  const environment = {
    ...(user && { LOGNAME: user, ...(line.setsUser && { USER: user }) }),
    ...(hasImage && !isUtc(timeZone) && { TZ: timeZone }),
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => !NOT_PASSED.test(name))),
  };
  const steps = [
    ...(hasImage ? inImage(line, environment.TZ) : onHost(line)),
    'export SHELL="$0"; exec "$0" "$@"',
  ];
  return {
    entrypoint: ["/bin/sh", "-c", `${steps.join("\n")}\n`],
    command: [settings.SHELL ?? "/bin/sh", "-c", withInput(line)],
    // The agent waits for background work, and the script does not, because an upgrade can correct
    // the agent, but not a script that was printed into the user's manifest.
    waitForBackground: true,
    ...(Object.keys(environment).length > 0 && { environment }),
  };
}

/** Whether this is the template of an imported line, of any release. */
export const isCronProcess = ({ entrypoint = [] }: JobTemplate): boolean =>
  entrypoint[2]?.includes('SHELL="$0"') === true;

const isUtc = (timeZone: string): boolean => /^(?:Etc\/)?(?:UTC|GMT)$/.test(timeZone);

function onHost(line: CronCommand): readonly string[] {
  const { user, settings } = line;
  const hasPath = "PATH" in settings;
  return [
    `${hasPath ? "mesh_path=$PATH " : ""}PATH="/usr/bin:/bin:$PATH"`,
    ...MACHINE_VARIABLES,
    ...(user === undefined ? ownUser(line, dependsOnUser(line.command, "HOME" in settings)) : []),
    ...MACHINE_UMASK,
    ...("HOME" in settings ? [SET_HOME] : OWN_HOME),
    ...(hasPath ? ["PATH=$mesh_path"] : []),
  ];
}

function inImage(line: CronCommand, zone: string | undefined): readonly string[] {
  const { user, settings, command } = line;
  const needsZoneData = /^\w+\/[\w/+-]+$/.test(zone ?? "") && !isUtc(zone ?? "");
  return [
    ...(user === undefined ? ownUser(line, false) : []),
    `export LANG="\${LANG:-C.UTF-8}"; umask 022`,
    ...(needsZoneData && LOCAL_DATE.test(command.slice(0, MAX_COMMAND)) ? [ZONE_CHECK] : []),
    ...("HOME" in settings ? [SET_HOME] : []),
  ];
}

/** What `pam_env` gives to cron. `export -p` restores the Job's own variables, which win. */
const MACHINE_VARIABLES = [
  String.raw`eval "$(sed -nE "s/#.*//; s/=[\"']/=/; s/[\"'] *$//; s/'/'\\\\''/g`,
  String.raw`  s/^ *(export +)?([A-Za-z_][A-Za-z0-9_]*)=(.*)/export \2='\3'/p" ${"\\"}`,
  '  /etc/environment /etc/locale.conf /etc/default/locale 2>/dev/null; export -p)"',
];

/**
 * The mask of `pam_umask`, if cron's session has that module. It gives a user's own group the
 * owner's rights with `usergroups`, which is the default on Ubuntu and from Debian 13 on.
 */
const MACHINE_UMASK = [
  "umask 022; mesh_pam=$(grep -hs '^[^#]*pam_umask' /etc/pam.d/cron \\",
  "  /etc/pam.d/common-session-noninteractive) && {",
  '  eval "$(sed -n "s/^UMASK/umask/p" /etc/login.defs',
  '    echo "$mesh_pam" | sed -n "s/.*umask=\\([0-7]*\\).*/umask \\1/p")"',
  '  case "$mesh_pam $(grep -s . /etc/debian_version)" in *nousergroups*) ;;',
  "    *usergroups* | */sid | *\\ 1[3-9].*)",
  '      [ "$LOGNAME" = root ] || [ "$LOGNAME" != "$(id -gn 2>&1)" ] || umask g=u; esac; }',
];

/** A namespace's account has no name, and an empty one would turn `/srv/$LOGNAME` into `/srv`. */
function ownUser({ setsUser }: CronCommand, mustHaveName: boolean): readonly string[] {
  const otherwise = mustHaveName
    ? '{\n  echo "mesh: the line depends on its user: import it with --user" >&2; exit 1; }'
    : "LOGNAME=$(command -p id -u)";
  return [
    `LOGNAME=$(command -p id -un 2>/dev/null) || ${otherwise}`,
    setsUser ? `export LOGNAME USER="\${USER:-$LOGNAME}"` : "export LOGNAME",
  ];
}

const SET_HOME = 'cd "$HOME" || exit';

/** The run's own folder is deleted afterwards, so without a home, a write must fail instead. */
const OWN_HOME = [
  'eval "HOME=~$LOGNAME"; cd "$HOME" 2>/dev/null || {',
  '  echo "mesh: cannot enter the home of $LOGNAME, so relative paths fail" >&2',
  "  mkdir -m 500 .no-home 2>/dev/null && cd .no-home; }",
];

const LOCAL_DATE = anyOf(`${program("date")}(?!\\s+(?:-u|--utc|\\+%s))`);
/** Without its zone data, `date` silently shows UTC. */
const ZONE_CHECK =
  '[ -e "/usr/share/zoneinfo/$TZ" ] ||\n' +
  '  { echo "mesh: the image lacks tzdata for $TZ" >&2; exit 1; }';

function withInput({ command, input }: CronCommand): string {
  if (input === undefined) return command;
  let end = "END";
  while (input.split("\n").includes(end)) end += "_";
  return `{\n${command}\n} <<'${end}'\n${input}${end}\n`;
}
