import type { ContainerSpec } from "../engine.ts";
import { isService } from "../labels.ts";

/**
 * The shell script that runs the command in its arguments, as the leader of a process group.
 * It writes its pid and start time to descriptor 3, survives the signal that stops the command,
 * and writes the exit code to descriptor 4.
 *
 * What a service or a failed command left running is killed, as the end of a container would.
 * Other work is waited for, since killing it would report lost work as a success.
 */
export function supervisorOf(spec: ContainerSpec): string {
  return isService(spec.labels) ? RUN + END : RUN + WAIT + END;
}

const RUN = String.raw`
stopped=
trap stopped=1 TERM INT HUP
read -r stat 2>/dev/null </proc/$$/stat || stat=
printf '%s %s\n' "$$" "$stat" >&3
"$@" 3>&- 4>&-
code=$?
`;

/**
 * The list of processes is made before `grep` starts, and so does not contain it. A process that
 * is born in between is missed, as are all without `/proc`, so a success kills nothing.
 */
const WAIT = String.raw`
has_others() {
  others=
  for file in /proc/[0-9]*/stat; do [ "$file" = /proc/$$/stat ] || others="$others $file"; done
  command -p grep -qs ") [^Z] [0-9]* $$ " $others /dev/null
}
if [ "$code" = 0 ] || [ "$stopped" ]; then
  rounds=0 stopped_before=$stopped
  while has_others; do
    rounds=$((rounds + 1))
    [ "$rounds" != 2 ] || echo "mesh: waiting for the command's background processes" >&2
    command -p sleep 1
  done
  if [ "$code" = 0 ] && [ "$stopped" ]; then
    [ "$stopped_before" ] && [ "$rounds" = 0 ] || code=143
  fi
  [ "$code" != 0 ] || { printf '0\n' >&4; exit; }
fi
`;

const END = String.raw`
printf '%s\n' "$code" >&4
kill -KILL 0
`;
