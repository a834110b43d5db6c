import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isWithin } from "../../runtime/paths.ts";
import type { ContainerSpec, Mount } from "../engine.ts";
import { readLabels } from "../labels.ts";
import type { Connection } from "./connection.ts";
import type { DockerSpec } from "./create-options.ts";
import { type ImageAccounts, type ImageUser, imageAccounts } from "./image-accounts.ts";

// Gives a task's uid an account and a home, which tools such as ssh and git need. Both are mounts,
// so the root file system may be read-only. A module's container mounts only its volumes.

interface AccountOptions {
  readonly host: string;
  /** Where the account files are kept. The engine must see it at the same path. */
  readonly folder: string;
}

/** The first that is apart from the Job's own mounts is used. */
const HOMES = ["/home/mesh", "/mesh-home"];

/** Returns a function that adds the account and the home to the spec of a task. */
export function taskAccounts(
  connection: Connection,
  { host, folder }: AccountOptions,
): (spec: ContainerSpec) => Promise<DockerSpec> {
  const accountsOf = imageAccounts(connection, host);
  return async (spec) => {
    if (readLabels(host, spec.labels)?.kind !== "task") return spec;
    const isFree = (path: string): boolean =>
      !spec.mounts.some(({ target }) => isWithin(path, target) || isWithin(target, path));
    const image = await accountsOf(spec.image, spec.uid).catch((error: { statusCode?: number }) => {
      // If the engine refuses the image, creating the task's container reports why.
      if (error.statusCode === undefined) throw error;
      return undefined;
    });
    const given = spec.environment.HOME ?? (image && writableHome(image, spec.mounts));
    const privateHome = given === undefined ? HOMES.find(isFree) : undefined;
    const home = given ?? privateHome ?? "/";
    const files = image === undefined ? {} : withAccount(image, { ...spec, home });
    const mounts = Object.entries<string>({ ...files })
      .filter(([name, text]) => isFree(`/etc/${name}`) && text !== image?.[name as "passwd"])
      .map(([name, text]): Mount => {
        return { source: store(folder, text), target: `/etc/${name}`, readOnly: true };
      });
    const environment = { ...spec.environment, HOME: home };
    return { ...spec, environment, mounts: [...spec.mounts, ...mounts], privateHome };
  };
}

/** The image's home holds its settings, and in a mount the Job's data, so it stays if it works. */
function writableHome({ home, ownsHome }: ImageUser, mounts: readonly Mount[]): string | undefined {
  if (home === undefined) return undefined;
  const mount = mounts.find(({ target }) => isWithin(home, target));
  if (mount !== undefined) return mount.readOnly ? undefined : home;
  return ownsHome || mounts.some(({ target }) => isWithin(target, home)) ? home : undefined;
}

/** The image's accounts with one for these ids. An existing one keeps all but its home. */
export function withAccount(
  image: ImageAccounts,
  { uid, gid, home }: { readonly uid: number; readonly gid: number; readonly home: string },
): ImageAccounts {
  // ssh reads the home from the account, not from the variable. A field cannot hold every path.
  const field = /^\/[^:\n]*$/.test(home) ? Buffer.from(home).toString("latin1") : "/";
  const users = withEntry(image.passwd, uid, [String(gid), "", field, "/bin/sh"]).map((row) =>
    row[2] === String(uid) ? [...row.slice(0, 5), field, ...row.slice(6)] : row,
  );
  return { passwd: textOf(users), group: textOf(withEntry(image.group, gid, [""])) };
}

function withEntry(text: string, id: number, rest: readonly string[]): readonly string[][] {
  const rows = text.split("\n").flatMap((line) => (line === "" ? [] : [line.split(":")]));
  if (rows.some((row) => row[2] === String(id))) return rows;
  const name = rows.some(([one]) => one === "mesh") ? `mesh-${id}` : "mesh";
  return [...rows, [name, "x", String(id), ...rest]];
}

function textOf(rows: readonly string[][]): string {
  return rows.map((row) => `${row.join(":")}\n`).join("");
}

/** A file is named after its content, so the attempts of a schedule share one. */
function store(folder: string, text: string): string {
  const path = join(folder, createHash("sha256").update(text).digest("hex").slice(0, 32));
  if (existsSync(path)) return path;
  mkdirSync(folder, { recursive: true, mode: 0o711 });
  const draft = `${path}.new`;
  writeFileSync(draft, text, { encoding: "latin1", flush: true });
  chmodSync(draft, 0o644);
  renameSync(draft, path);
  return path;
}
