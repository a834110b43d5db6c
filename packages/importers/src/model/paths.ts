/** The path as a container runtime resolves it: absolute, without `.`, `..` or extra slashes. */
export function normalizePath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

/** The folder that contains a normalized path. */
export const folderOf = (path: string): string => normalizePath(`${path}/..`);

/** Whether no agent would offer this path: the kernel's files, sockets, and their folders. */
export const isSystemPath = (path: string): boolean =>
  /^\/(?:dev|proc|sys)(?:\/|$)|^\/(?:(?:var\/)?run)?$|\.sock$/.test(path);
