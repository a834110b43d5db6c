import type { ContainerSpec } from "../engine.ts";
import { isService } from "../labels.ts";

/**
 * The shell script that runs a command, as the leader of a session. Its arguments are its cgroup,
 * which may be empty, and the command. It writes its pid and start time to descriptor 3, survives
 * the signal that stops the command, and writes the exit code to descriptor 4. A second line, "1",
 * records that signal.
 *
 * The code of a service or a failed command is written at once, and the agent kills what was left
 * running, as the end of a container would. Other work is waited for, since killing it would report
 * lost work as a success. A process in a new session is a daemon, and only a stop waits for it.
 * With `waitForBackground`, a failure waits too, and no stop ends in a success.
 */
export function supervisorOf(spec: ContainerSpec): string {
  if (isService(spec.labels)) return RUN + END;
  return `${RUN}always=${spec.waitForBackground ? 1 : ""}${WAIT}${END}`;
}

/**
 * The agent closes descriptor 5 once it has moved the shell to the cgroup.
 *
 * The list of processes is made before `grep` starts, and so does not contain it. A process that
 * is born in between is missed, as are all without `/proc`, so a success kills nothing.
 */
const RUN = String.raw`
stopped=
trap stopped=1 TERM INT HUP
read -r stat 2>/dev/null </proc/$$/stat || stat=
printf '%s %s\n' "$$" "$stat" >&3
read -r _ <&5
run() { shift; [ -z "$stopped" ] || return 143; "$@" </dev/null 3>&- 4>&- 5>&-; }
run "$@"
code=$?
cgroup=$1
has_others() {
  if [ "$cgroup" ] && [ "$stopped" ]; then
    while read -r pid; do [ "$pid" = $$ ] || return 0; done <"$cgroup/cgroup.procs"
  fi
  others=
  for file in /proc/[0-9]*/stat; do [ "$file" = /proc/$$/stat ] || others="$others $file"; done
  command -p grep -qs ") [^Z] [0-9]* [0-9]* $$ " $others /dev/null || [ $? -gt 128 ]
} 2>/dev/null
`;

const WAIT = String.raw`
if [ "$code" = 0 ] || [ "$stopped$always" ]; then
  rounds=0 stopped_before=$stopped
  while has_others || has_others; do
    case $always:$((rounds += 1)) in
      :2) echo "mesh: waiting for the command's background processes" >&2 ;;
      1:10) echo "mesh: waiting for the line's background work" >&2 ;;
    esac
    command -p sleep 1
  done
  if [ "$code" = 0 ] && [ "$stopped" ]; then
    [ "$stopped_before" ] && [ "$rounds" = 0 ] && [ -z "$always" ] || code=143
  fi
  [ "$code" != 0 ] || { printf '%s\n' 0 $stopped >&4; exit; }
fi
`;

/** The shell stays while the session has members, because the agent recognizes them by it. */
const END = String.raw`
printf '%s\n' "$code" $stopped >&4
while has_others; do command -p sleep 1; done
kill -KILL 0
`;
