import { isPathWithin, quote, utf8Length } from "@mesh/input";
import type { Problem } from "../model/finding.ts";

/** The folders on a host for the files and directories of modules. */
export const MODULE_ROOTS: readonly string[] = ["/var/lib/mesh", "/etc/mesh"];

const MAX_COMPONENT_BYTES = 255;
const MAX_PATH_BYTES = 4095;
const FORBIDDEN_TARGETS = ["/proc", "/sys", "/dev"];

/**
 * Checks that a path is absolute, in its shortest form, and without characters that a shell or a
 * container engine would replace.
 */
export function checkPath(path: string): Problem | undefined {
  if (/\p{Cc}|\p{Surrogate}|[\u2028\u2029]/u.test(path)) {
    return invalidValue(path, "path.control-char", "the path has a control character", "remove it");
  }
  if (!path.startsWith("/")) {
    const help = "write the full path, which begins with /";
    return invalidValue(path, "path.relative", "a path must be absolute", help);
  }
  const parts = path.split("/").slice(1);
  if (parts.includes("..")) {
    const message = "a path cannot contain ..";
    return invalidValue(path, "path.traversal", message, "write the resolved path");
  }
  if (/[*?[\]{}~$%\\"'`<>|;&!]/.test(path)) {
    const message = "wildcards, variables and ~ are not expanded in a path";
    const help = "remove * ? [ ] { } ~ $ % \\ and other characters that are special in a shell";
    return invalidValue(path, "path.meta-char", message, help);
  }
  if (path !== "/" && parts.some((part) => part === "" || part === ".")) {
    const shortest = `/${parts.filter((part) => part !== "" && part !== ".").join("/")}`;
    const message = "a path must be normalized";
    return invalidValue(path, "path.not-normal", message, `write ${shortest}`);
  }
  const longest = Math.max(...parts.map(utf8Length));
  if (longest > MAX_COMPONENT_BYTES || utf8Length(path) > MAX_PATH_BYTES) {
    const message = "a path can have at most 4095 bytes, and each name in it at most 255";
    return invalidValue(path, "path.too-long", message, "use a shorter path");
  }
  return undefined;
}

function invalidValue(value: string, code: string, message: string, help: string): Problem {
  return { code, message, found: quote(value), help };
}

/** Checks that a file or directory is in one of the module's own directories, or is one of them. */
export function checkModulePath(
  path: string,
  module: string,
  roots: readonly string[] = MODULE_ROOTS,
): Problem | undefined {
  const own = roots.map((root) => `${root}/${module}`);
  if (own.some((root) => isPathWithin(path, root))) return undefined;
  return {
    code: "path.outside-root",
    message: "files and directories of a module must be in its own directories",
    found: quote(path),
    allowed: own,
    help: `use a path in ${own.join(" or ")}`,
  };
}

/** Checks a volume's mount path in a container: valid, not `/`, and not in /proc, /sys or /dev. */
export function checkTarget(target: string): Problem | undefined {
  const invalid = checkPath(target);
  if (invalid !== undefined) return invalid;
  if (target !== "/" && !FORBIDDEN_TARGETS.some((tree) => isPathWithin(target, tree)))
    return undefined;
  return {
    code: "volume.target",
    message: "a volume cannot be mounted at / or in /proc, /sys or /dev",
    found: quote(target),
    help: "use a path such as /data",
  };
}

/** Checks a file mode: four octal digits, the first one 0, without write permission for others. */
export function checkMode(mode: string): Problem | undefined {
  if (/^0?[1-7][0-7]{3}$/.test(mode)) {
    const message = "setuid, setgid and sticky bits are not allowed";
    return invalidValue(mode, "mode.special-bits", message, `write "0${mode.slice(-3)}"`);
  }
  if (!/^0[0-7]{3}$/.test(mode)) {
    const message = "mode must have four octal digits, the first one 0";
    const help = /^[0-7]{3}$/.test(mode) ? `write "0${mode}"` : 'write it as "0640"';
    return invalidValue(mode, "mode.syntax", message, help);
  }
  if ((Number(mode.at(-1)) & 2) !== 0) {
    const message = "mode must not be world-writable";
    const help = "use 0, 1, 4 or 5 as the last digit";
    return invalidValue(mode, "mode.world-writable", message, help);
  }
  return undefined;
}
