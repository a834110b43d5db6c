// The engine exchanges a container's files as tar archives. Their contents are Latin-1 strings.

const BLOCK_BYTES = 512;

export interface Entry {
  readonly text: string;
  readonly link?: string;
  readonly uid?: number;
  readonly mode?: number;
}

/** The content, owner and mode, or the link target, of a tar archive's first entry. */
export function firstEntry(archive: Buffer): Entry {
  let extendedLink: string | undefined;
  for (let at = 0; at + BLOCK_BYTES <= archive.length;) {
    const field = (offset: number, length: number): string =>
      archive.toString("utf8", at + offset, at + offset + length).split("\0", 1)[0] ?? "";
    const octal = (offset: number, length: number): number =>
      Number.parseInt(field(offset, length), 8);
    const [size, type] = [octal(124, 12), field(156, 1)];
    if (!(size >= 0)) break;
    const text = archive.toString("latin1", at + BLOCK_BYTES, at + BLOCK_BYTES + size);
    if (type === "2") return { text: "", link: extendedLink ?? field(157, 100) };
    if (type !== "x") return { text, uid: octal(108, 8), mode: octal(100, 8) };
    // An extended header precedes an entry with attributes or a long target.
    extendedLink = /^\d+ linkpath=(.*)$/m.exec(text)?.[1];
    at += BLOCK_BYTES * (1 + Math.ceil(size / BLOCK_BYTES));
  }
  return { text: "" };
}

/** An archive of files with short names, which belong to root and which everyone can read. */
export function archiveOf(files: Readonly<Record<string, string>>, mode = 0o644): Buffer {
  const entries = Object.entries(files).flatMap(([name, text]) => {
    const content = Buffer.alloc(Math.ceil(text.length / BLOCK_BYTES) * BLOCK_BYTES);
    content.write(text, "latin1");
    return [headerOf(name, text.length, mode), content];
  });
  return Buffer.concat([...entries, Buffer.alloc(2 * BLOCK_BYTES)]);
}

function headerOf(name: string, size: number, mode: number): Buffer {
  const header = Buffer.alloc(BLOCK_BYTES);
  header.write(name);
  header.write(mode.toString(8), 100);
  header.write(size.toString(8), 124);
  // The checksum counts its own field as spaces. The type of a regular file follows it.
  header.write("        0", 148);
  header.write(`${header.reduce((sum, byte) => sum + byte).toString(8)}\0`, 148);
  return header;
}
