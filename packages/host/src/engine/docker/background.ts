import type { ContainerSpec } from "../engine.ts";

/** Tools such as gpg leave these running, without work. The brackets hide them from `pgrep -f`. */
const IDLE_DAEMONS = "[g]pg-agent|[k]eyboxd|[d]irmngr|[s]cdaemon|[s]sh-agent|[d]bus-daemon";

/**
 * Runs as process 1 or below an init; elsewhere, `kill -1` would reach beyond the container.
 *
 * A shell handles a signal only in `wait`, but after `&` the command would ignore SIGINT. So the
 * command runs in a subshell that ends its parent, and the shell waits for the reader of its code.
 * One scan can miss the child of a process that forks and exits, hence two. At the end, idle
 * daemons get a second to remove their sockets.
 */
const SCRIPT = `
eval "set -- $(printf %s "$@")"
[ "$PPID" -le 1 ] || exec "$@"
has_work() {
  for file in /proc/[0-9]*/comm; do
    case $file in /proc/1/* | "/proc/$$/"*) continue; esac
    read -r name <"$file" || return 0
    case $name in ${IDLE_DAEMONS}) ;; *) return 0; esac
  done
  false
} 2>/dev/null
mesh_signal=TERM
trap 'kill -$mesh_signal -1 2>/dev/null; mesh_signal=0' TERM
if command -p mkfifo /dev/shm/mesh-code 2>/dev/null; then
  (read -r code || exit; read -r _; exit "$code") </dev/shm/mesh-code &
  (read -r mesh_parent _ </proc/self/stat
    (kill -PIPE "$mesh_parent"; (exec "$@" 3>&-); echo $? >&3); :) 3>/dev/shm/mesh-code
else (exec "$@") & fi
wait $!
code=$? rounds=0
while has_work || has_work; do
  [ $((rounds += 1)) != 10 ] || echo "mesh: waiting for the line's background work" >&2
  command -p sleep 1 || [ $? -gt 128 ] || break
done
kill -$mesh_signal -1 2>/dev/null && command -p sleep 1
[ $mesh_signal = TERM ] && exit "$code" || exit 143
`;

/**
 * Returns the spec with a shell that runs `words`, waits for all processes of the container, and
 * sends each one SIGTERM at a stop. Each character is escaped, so `pgrep -f` matches no word.
 */
export function withBackgroundWait<Spec extends ContainerSpec>(
  spec: Spec,
  words: readonly string[],
): Spec {
  if (words.length === 0) return spec;
  const escaped = (word: string) => word.replace(/[^\n]/gu, "\\$&").replaceAll("\n", "'\n'");
  const text = words.map((word) => ` ''${escaped(word)}`).join("");
  // The kernel limits one argument to 128 KiB.
  const command = text.match(/.{1,30000}/gsu) ?? [];
  return { ...spec, entrypoint: ["/bin/sh", "-c", SCRIPT, "mesh"], command };
}

/** Whether this is a crontab line with its own script, which forwards a stop only as process 1. */
export function isEarlierImport({ entrypoint = [] }: ContainerSpec): boolean {
  return entrypoint[3] === "cron" && entrypoint[2]?.includes("[ $$ = 1 ]") === true;
}
