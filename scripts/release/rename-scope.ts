// Replaces the npm scope of the packages in the text of a repository.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Two scopes, each with its `@`. */
export interface Rename {
  readonly from: string;
  readonly to: string;
}

/** Returns the scope, with its `@`. npm allows more characters, which patterns would misread. */
export function parseScope(text: string | undefined): string {
  if (text !== undefined && /^@?[a-z\d][a-z\d_-]{0,63}$/.test(text))
    return text.replace(/^@?/, "@");
  const problem = text === undefined ? "expected one scope" : `"${text}" is not a valid scope`;
  const help = "use lowercase letters, digits, - and _, as in: npm run release:scope -- @acme";
  throw new Error(`${problem}\nhelp: ${help}`);
}

/**
 * Rewrites those of the files that name the scope, and returns how many there were.
 * The keys of `Symbol.for` stay: they are stored with a handler's errors, and shared with copies of
 * a package under the old scope.
 */
export function renameScope(root: string, files: readonly string[], { from, to }: Rename): number {
  const scope = new RegExp(`(?<!Symbol\\.for\\(\\s*["\`])${from}(?![\\w-]|\\.\\w)`, "g");
  // npm names a tarball after its package, without the `@`.
  const tarball = new RegExp(`(?<=tarballs/)${from.slice(1)}-`, "g");
  let count = 0;
  for (const path of files.map((file) => join(root, file)).filter(existsSync)) {
    // This encoding keeps every byte, also of a file that is not UTF-8.
    const before = readFileSync(path, "latin1");
    const after = before.replace(scope, to).replace(tarball, `${to.slice(1)}-`);
    if (after === before || before.includes("\0")) continue;
    writeFileSync(path, after, "latin1");
    count += 1;
  }
  return count;
}
