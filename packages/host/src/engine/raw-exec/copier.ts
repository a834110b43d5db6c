import { execFileSync, spawn } from "node:child_process";
import { closeSync, existsSync, fchownSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isAsleep, membersOf, type ProcessId } from "./processes.ts";
import { type ContainerFolder, recordProcess } from "./state-files.ts";

/**
 * Copies its input to the files that `output-files.ts` describes. A round copies up to 4 MiB and
 * buffers nothing, and `output` is rotated from 10 MiB on. When there are more rotated files than
 * the argument allows, the one before the newest is removed, so a flood keeps its start and end.
 *
 * The script must read for as long as there is input, or the command would get a SIGPIPE. So it
 * discards what it cannot write, and records that in an empty file, which needs no free block. If
 * it cannot create processes, or a daemon outlives the container's folder, it becomes `cat`.
 *
 * The `dd` of uutils truncates its output at its offset, which is 0 until something is written, and
 * with `notrunc` it buffers. Hence one read with that option, and the others without. The size is
 * from `ls`, since BusyBox's `wc` would read the whole file.
 */
const COPY = `
trap '' TERM INT HUP
trap 'exec cat >>$target' EXIT
umask 077
limit=$1
copy() {
  report=$(exec dd bs=16384 "$@" 2>&1 >&3)
  case "$? $report" in
    '0 0+0 '*) has_ended=1; return 1 ;;
    '0 '*) return 0 ;;
    '1 '*) true >dropped; return 1 ;;
    *) exit ;;
  esac
}
rotate() {
  last=0 count=0
  for file in output.[1-9]*; do
    count=$((count + 1))
    [ "\${file#*.}" -gt $last ] && last=\${file#*.}
  done
  mv output output.$((last + $1)) && [ $count -ge $limit ] && rm -f output.$last
}
while [ -e spec.json ]; do
  target=output
  true >>output || { target=/dev/null; true >dropped; }
  { copy count=1 conv=notrunc && copy count=255; } 3>>$target
  set -- $(exec ls -ln output)
  [ "$5" -ge 10485760 ] && rotate $5
  [ "$has_ended" ] && trap - EXIT && exit
done
target=/dev/null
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
    execFileSync("mkfifo", ["-m", "600", "fifo"], { cwd: folder, stdio: "pipe" });
    // Opening one end of a FIFO blocks unless the other is open.
    const bothEnds = open(fifo, "r+");
    if (owner !== undefined) fchownSync(bothEnds, owner.uid, owner.gid);
    // A node that cannot create the file must refuse the start.
    open(join(folder, "output"), "a");
    const copier = spawn("/bin/sh", ["-c", COPY, "mesh", String(ROTATED_FILES[kind])], {
      cwd: folder,
      env: { PATH: process.env.PATH },
      detached: true,
      stdio: [open(fifo, "r"), "ignore", "ignore"],
    });
    copier.on("error", () => undefined).unref();
    if (copier.pid === undefined) throw new Error("no process could be created to copy its output");
    recordProcess(open(join(folder, "copier"), "w"), copier.pid);
    return openSync(fifo, "w");
  } finally {
    for (const file of files) closeSync(file);
    rmSync(fifo, { force: true });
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
  if (members.length === 1 && members[0]?.name !== "cat") return false;
  return members.every(isAsleep);
}
