/**
 * Whether `path` is `folder` or a path in it: `/a/b-2` is not in `/a/b`. Both must be normalized,
 * because they are compared as strings.
 */
export function isPathWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(folder === "/" ? "/" : `${folder}/`);
}
