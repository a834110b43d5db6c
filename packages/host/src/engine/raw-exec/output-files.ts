// A command's output is stored in the file `output`, and before that in files named `output.END`.
// END is the number of bytes printed up to the file's end, so a position survives a rotation.
import {
  closeSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import type { ContainerFolder } from "./state-files.ts";

const MiB = 1024 * 1024;
/** The copier rotates `output` before it reaches this size. */
const UNROTATED_BYTES = 16 * MiB;
const KEPT_BYTES = MiB;
const OPEN_ATTEMPTS = 100;

export interface Chunk {
  readonly position: number;
  readonly bytes: Buffer;
  readonly hasMore: boolean;
}

/** An open file, and the positions between which it holds the output. */
interface OutputFile {
  readonly descriptor: number;
  readonly start: number;
  readonly end: number;
}

/**
 * Up to `length` bytes from `position`, or from the next byte that is still stored. A position past
 * the end means that `output` was truncated, so the chunk is then from the start of that file.
 */
export function readOutput(
  location: ContainerFolder,
  { position, length }: { readonly position: number; readonly length: number },
): Chunk {
  return withFiles(location, (files) => {
    const last = files.at(-1);
    if (last === undefined) return { position, bytes: Buffer.alloc(0), hasMore: false };
    const file = files.find(({ end }) => end > position) ?? last;
    const from = position > file.end ? file.start : Math.max(position, file.start);
    const bytes = read(file, from, from + length);
    return { position: from, bytes, hasMore: from + bytes.length < last.end };
  });
}

/** The last `length` bytes of the output. */
export function lastOutput(location: ContainerFolder, length: number): Buffer {
  return withFiles(location, (files) => {
    const end = files.at(-1)?.end ?? 0;
    return Buffer.concat(files.map((file) => read(file, end - length, end)));
  });
}

/**
 * Removes the rotated files up to `position`. The last stays because it says where `output` starts,
 * and the first because an agent that ends now may not have saved what it read there.
 */
export function removeReadOutput(location: ContainerFolder, position: number): void {
  for (const end of rotatedEnds(location).slice(1, -1)) {
    if (end <= position) rmSync(pathOf(location, end), { force: true });
  }
}

/**
 * Rotates a long `output` that no copier rotates, such as that of a service an earlier version
 * started. Its writer keeps it open, so its end is copied, and what is printed meanwhile is lost.
 */
export function trimOutput(location: ContainerFolder): void {
  const trim = (files: readonly OutputFile[]): void => {
    const file = files.at(-1);
    if (file === undefined || file.end - file.start <= UNROTATED_BYTES) return;
    const kept = read(file, file.end - KEPT_BYTES, file.end);
    // Truncating comes first, because this file may be what has filled the disk.
    truncateSync(pathOf(location));
    writeFileSync(pathOf(location, file.end), kept, { mode: 0o600 });
    removeReadOutput(location, file.end);
  };
  try {
    withFiles(location, trim);
  } catch {
    // The disk is full. The next check tries again.
  }
}

/** Calls `use` with all files, oldest first. It opens them again if a rotation came in between. */
function withFiles<T>(location: ContainerFolder, use: (files: readonly OutputFile[]) => T): T {
  for (let attempt = 0; attempt < OPEN_ATTEMPTS; attempt += 1) {
    const ends = rotatedEnds(location);
    const files: OutputFile[] = [];
    try {
      for (const end of [...ends, undefined]) {
        const descriptor = unlessMissing(() => openSync(pathOf(location, end), "r"));
        if (descriptor === undefined) continue;
        const { size } = fstatSync(descriptor);
        const start = end === undefined ? (ends.at(-1) ?? 0) : end - size;
        files.push({ descriptor, start, end: start + size });
      }
      if (rotatedEnds(location).at(-1) === ends.at(-1)) return use(files);
    } finally {
      for (const { descriptor } of files) closeSync(descriptor);
    }
  }
  throw new Error("the output is rotated faster than its files can be opened");
}

/** The bytes between two positions, as far as the file holds them. */
function read({ descriptor, start, end }: OutputFile, from: number, to: number): Buffer {
  const first = Math.max(from, start);
  const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(to, end) - first));
  return bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, first - start));
}

function rotatedEnds({ folder }: ContainerFolder): readonly number[] {
  return (unlessMissing(() => readdirSync(folder)) ?? [])
    .flatMap((name) => /^output\.([1-9][0-9]*)$/.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}

function pathOf({ folder }: ContainerFolder, end?: number): string {
  return join(folder, end === undefined ? "output" : `output.${end}`);
}

function unlessMissing<T>(open: () => T): T | undefined {
  try {
    return open();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
