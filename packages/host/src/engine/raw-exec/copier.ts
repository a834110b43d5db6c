import { spawn, spawnSync } from "node:child_process";
import { closeSync, existsSync, fchownSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isAsleep, membersOf, type ProcessId } from "./processes.ts";
import { type ContainerFolder, recordProcess } from "./state-files.ts";

/**
 * Copies its input to the files that `output-files.ts` describes. A round copies up to 4 MiB and
 * buffers nothing, and `output` is rotated from 10 MiB on. When there are more than `$LIMIT`
 * rotated files, the one before the newest is removed, so a flood keeps its start and end.
 *
 * The script must last as long as its input, or the command would get a SIGPIPE:
 * - It discards what it cannot write, and records that in an empty file, which needs no free block.
 * - A shell exits if it cannot fork. This one closes what it had opened, and runs `$SCRIPT` again.
 * - It discards the output of a daemon that outlives the container's folder.
 *
 * The `dd` of uutils truncates its output at its offset, which is 0 until something is written, and
 * with `notrunc` it buffers. Hence one read with that option, and the others without. The size is
 * from `ls`, since BusyBox's `wc` would read the whole file.
 */
export const COPY = `
trap '' TERM INT HUP
trap 'exec /bin/sh -c "$SCRIPT" 3>&- 4>&- 5>&-' EXIT
umask 077
copy() {
  report=$(exec dd "$@" 2>&1 >&3)
  case "$? $report" in
    '0 0+0 '*) has_ended=1 ;;
    '0 '*) return 0 ;;
    '1 '*) true >dropped ;;
  esac
  return 1
}
rotate_if_long() {
  set -- $(exec ls -ln output)
  [ "$5" -ge 10485760 ] || return
  last=0 count=0
  for file in output.[1-9]*; do
    [ -e "$file" ] || continue
    count=$((count + 1))
    [ "\${file#*.}" -gt $last ] && last=\${file#*.}
  done
  mv output output.$((last + $5)) && [ $count -ge $LIMIT ] && rm -f output.$last
}
until [ "$has_ended" ]; do
  [ -e spec.json ] || exec cat >/dev/null
  target=output
  true >>output || { target=/dev/null; true >dropped; }
  if copy bs=65536 count=1 conv=notrunc; then
    copy bs=16384 count=252
    rotate_if_long
  fi 3>>$target
done
trap - EXIT
`;

/** Fails unless the copier's tools work, because its own failure would be seen too late. */
const CREATE_FIFO = `
for tool in mkfifo dd cat ls mv rm; do
  command -v $tool || { echo "$tool is not on the agent's PATH" >&2; exit 1; }
done
printf a >dd-check || exit
echo b | dd conv=notrunc >>dd-check 2>/dev/null
read -r text <dd-check
[ "$text" = ab ] || { echo "dd cannot append to a file; install a newer one" >&2; exit 1; }
exec mkfifo -m 600 fifo
`;

/** The limit of rotated files. A run's output waits for the agent; nothing reads a service's. */
const ROTATED_FILES = { run: 9, service: 1 };

/**
 * Starts the process that appends a command's output to the file `output`, and returns the
 * descriptor to print to, which the caller closes. The copier has its own session, so it outlives
 * the agent and is not stopped with the command. It ends when the last writer does.
 *
 * Opening `/dev/stderr` reopens what is behind it. That truncates a file, fails for the sockets
 * that Node.js uses as pipes, and needs permission, hence a FIFO that belongs to `owner`.
 */
export function startCopier(
  { folder }: ContainerFolder,
  kind: keyof typeof ROTATED_FILES,
  owner: { readonly uid: number; readonly gid: number } | undefined,
): number {
  const fifo = join(folder, "fifo");
  const files: number[] = [];
  const open = (path: string, flags: string): number => {
    const file = openSync(path, flags, 0o600);
    files.push(file);
    return file;
  };
  try {
    rmSync(fifo, { force: true });
    const { error, status, stderr } = spawnSync("/bin/sh", ["-c", CREATE_FIFO], { cwd: folder });
    if (status !== 0) throw error ?? new Error(String(stderr).trim() || "mkfifo failed");
    // Opening one end of a FIFO blocks unless the other is open.
    const bothEnds = open(fifo, "r+");
    if (owner !== undefined) fchownSync(bothEnds, owner.uid, owner.gid);
    // A node that cannot create the file must refuse the start.
    open(join(folder, "output"), "a");
    const copier = spawn("/bin/sh", ["-c", 'eval "$SCRIPT"', "mesh-copier"], {
      cwd: folder,
      env: { PATH: process.env.PATH, SCRIPT: COPY, LIMIT: String(ROTATED_FILES[kind]) },
      detached: true,
      stdio: [open(fifo, "r"), "ignore", "ignore"],
    });
    copier.on("error", () => undefined).unref();
    if (copier.pid === undefined) throw new Error("no process could be created to copy its output");
    recordProcess(open(join(folder, "copier"), "w"), copier.pid);
    return openSync(fifo, "w");
  } finally {
    for (const file of files) closeSync(file);
    for (const path of [fifo, join(folder, "dd-check")]) rmSync(path, { force: true });
  }
}

/** Whether the copier could not write a part of the output. */
export function hasDroppedOutput({ folder }: ContainerFolder): boolean {
  return existsSync(join(folder, "dropped"));
}

/**
 * Whether all that was printed is in the file. A daemon that has left the session can keep the
 * pipe open for ever, so it is enough that the shell and its `dd` both sleep: the pipe is empty.
 * A shell that is listed alone is between two of its commands.
 */
export function isDrained(copier: ProcessId): boolean {
  const members = membersOf({ leader: copier });
  return members.length !== 1 && members.every(isAsleep);
}
