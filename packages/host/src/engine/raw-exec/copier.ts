import { execFileSync, spawn } from "node:child_process";
import { closeSync, existsSync, fchownSync, openSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { membersOf, type ProcessId } from "./processes.ts";
import { type ContainerFolder, recordProcess } from "./state-files.ts";

/**
 * `cat` fails on a full disk. Starting it again spares the command a SIGPIPE. An empty file, which
 * needs no free block, records the loss.
 */
const COPY = `trap '' TERM INT HUP; while cat; [ $? = 1 ]; do true >"$1"; done`;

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
    const copier = spawn("/bin/sh", ["-c", COPY, "mesh", resolve(folder, "dropped")], {
      cwd: "/",
      env: { PATH: process.env.PATH },
      detached: true,
      stdio: [open(fifo, "r"), open(join(folder, "output"), "a"), "ignore"],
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
 * pipe open for ever, so it is enough that the shell and its `cat` both sleep: the pipe is empty.
 */
export function isDrained(copier: ProcessId): boolean {
  const members = membersOf({ leader: copier });
  return members.length !== 1 && members.every(({ isBusy }) => !isBusy);
}
