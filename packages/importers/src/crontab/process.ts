// Cron prepares a process before it starts a line: variables, umask and home. An entrypoint does
// the same, so that the line stays as it was written. On a host it reads the machine's settings
// when the line runs, because the import may run on another machine.
import type { JobTemplate } from "@mesh/declaration";
import { anyOf, MAX_COMMAND, program } from "../shell/programs.ts";
import type { CronRules } from "./cron-programs.ts";

/** A line of a crontab with what cron knew when it started it. */
export interface CronCommand {
  readonly command: string;
  readonly input?: string | undefined;
  /** A valid account name. If absent, the user is the one who runs the Job. */
  readonly user?: string | undefined;
  readonly settings: Readonly<Record<string, string>>;
  /** The time zone of its machine. */
  readonly timeZone: string;
  /** Whether it runs in an image of its own, which has nothing of the machine. */
  readonly hasImage: boolean;
  readonly rules: CronRules;
}

/** Settings that the entrypoint replaces. */
const NOT_PASSED = /^(?:SHELL|LOGNAME)$/;

/** The fields that run a line as cron did. */
export function processOf(line: CronCommand): Partial<JobTemplate> {
  const { user, settings, hasImage, timeZone, rules } = line;
  const environment = {
    ...(user && { LOGNAME: user, ...(rules.setsUser && { USER: user }) }),
    ...(hasImage && !isUtc(timeZone) && { TZ: timeZone }),
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => !NOT_PASSED.test(name))),
  };
  const steps = [
    ...(user === undefined ? [OWN_NAME + (rules.setsUser ? OWN_USER : "")] : []),
    ...(hasImage ? inImage(line, environment.TZ) : onHost(line)),
    ...("HOME" in settings && (rules.startsAtHome || !hasImage) ? ['cd "$HOME" || exit'] : []),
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

function onHost({ settings, rules }: CronCommand): readonly string[] {
  const hasPath = "PATH" in settings;
  return [
    `${hasPath ? "mesh_path=$PATH " : ""}PATH="/usr/bin:/bin:$PATH"; umask 022`,
    ...(rules.isVixie ? [...PAM_VARIABLES, ...PAM_UMASK] : []),
    ...("HOME" in settings ? [] : [OWN_HOME]),
    ...(hasPath ? ["PATH=$mesh_path"] : []),
  ];
}

function inImage({ command }: CronCommand, zone = ""): readonly string[] {
  const needsZoneData = /^\w+\/[\w/+-]+$/.test(zone) && !isUtc(zone);
  return [
    `export LANG="\${LANG:-C.UTF-8}"; umask 022`,
    ...(needsZoneData && LOCAL_DATE.test(command.slice(0, MAX_COMMAND)) ? [ZONE_CHECK] : []),
  ];
}

/** What `pam_env` gives to cron. `export -p` restores the Job's own variables, which win. */
const PAM_VARIABLES = [
  String.raw`eval "$(sed -nE "s/#.*//; s/=[\"']/=/; s/[\"'] *$//; s/'/'\\\\''/g`,
  String.raw`  s/^ *(export +)?([A-Za-z_][A-Za-z0-9_]*)=(.*)/export \2='\3'/p" ${"\\"}`,
  '  /etc/environment /etc/locale.conf /etc/default/locale 2>/dev/null; export -p)"',
];

/**
 * The mask of `pam_umask`, if cron's session has that module. It gives a user's own group the
 * owner's rights with `usergroups`, which is the default on Ubuntu and from Debian 13 on.
 */
const PAM_UMASK = [
  "mesh_pam=$(grep -hs '^[^#]*pam_umask' /etc/pam.d/cron /etc/pam.d/*-noninteractive) && {",
  '  eval "$(echo "$mesh_pam" |',
  String.raw`    sed -nE 's/(^UMASK\s+|^[^#]*umask=)([0-7]+).*/umask \2/p' /etc/login.defs -)"`,
  '  case "$mesh_pam $(grep -s . /etc/debian_version)" in *nousergroups*) ;;',
  String.raw`    *usergroups*|*/sid|*\ 1[3-9].*)`,
  '      case $LOGNAME in root) ;; "$(id -gn 2>&1)") umask g=u; esac; esac; }',
];

/** A namespace's account has no name, and an empty one would turn `/srv/$LOGNAME` into `/srv`. */
const OWN_NAME =
  "LOGNAME=$(command -p id -un 2>/dev/null) || LOGNAME=$(command -p id -u); export LOGNAME";
const OWN_USER = ` USER="\${USER:-$LOGNAME}"`;

/** The run's own folder is deleted afterwards, so without a home, a write must fail instead. */
const OWN_HOME = 'eval "HOME=~$LOGNAME"; cd "$HOME" || { mkdir -m 500 no-home && cd no-home; }';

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
