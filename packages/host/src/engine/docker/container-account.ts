import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isInFolder } from "../../runtime/paths.ts";
import type { Mount } from "../engine.ts";
import { messageOf } from "../errors.ts";
import { readLabels } from "../labels.ts";
import { type Connection, statusOf, withTimeout } from "./connection.ts";
import type { DockerSpec } from "./create-options.ts";
import { type ImageAccounts, type ImageUser, imageAccounts } from "./image-accounts.ts";
import { archiveOf } from "./tar.ts";

// Gives a container's uid an account and a home, which tools such as ssh and git need.
//
// A task's account files are mounted. The engine copies files as root, and a link in the image
// could lead the copy into an offered folder. A module's are copied, because it may mount only its
// volumes, and a link can lead only into those, which are its own.

interface AccountOptions {
  readonly host: string;
  /** Where the account files of tasks are kept. The engine must see it at the same path. */
  readonly folder: string;
}

type Create = (spec: DockerSpec) => Promise<string>;

/** The contents of files in `/etc`, by name. */
type AccountFiles = Readonly<Record<string, string>>;

/** The first that is apart from the container's own mounts is used. */
const HOMES = ["/home/mesh", "/mesh-home"];

/** Returns a function like `create`, whose containers have an account and a home. */
export function createWithAccount(
  connection: Connection,
  create: Create,
  { host, folder }: AccountOptions,
): Create {
  const accountsOf = imageAccounts(connection, host);
  return async (bare) => {
    const image = await accountsOf(bare.image, bare.uid).catch(ignoreRefusal);
    const { spec, files } = planAccount(bare, image);
    if (readLabels(host, spec.labels)?.kind === "task") {
      const mounts = Object.entries(files).map(([name, text]): Mount => {
        const source = store(folder, text);
        return { source, target: `/etc/${name}`, readOnly: true, isManaged: true };
      });
      return create({ ...spec, mounts: [...spec.mounts, ...mounts] }).catch((error: unknown) => {
        // An agent in a container can have its data in a folder that the engine does not see.
        if (!messageOf(error).includes(folder)) throw error;
        return create(spec);
      });
    }
    const id = await create(spec);
    if (Object.keys(files).length === 0) return id;
    const copy = connection.docker.getContainer(id).putArchive(archiveOf(files), { path: "/etc" });
    await withTimeout(connection, copy).catch(ignoreRefusal);
    return id;
  };
}

/** The container may work without an account. If it cannot run at all, its start reports why. */
function ignoreRefusal(error: unknown): undefined {
  if (statusOf(error) === undefined) throw error;
}

/** The spec with its home, and the account files that must replace the image's. */
function planAccount(
  spec: DockerSpec,
  image: ImageUser | undefined,
): { readonly spec: DockerSpec; readonly files: AccountFiles } {
  const isFree = (path: string): boolean =>
    !spec.mounts.some(({ target }) => isInFolder(path, target) || isInFolder(target, path));
  const given = spec.environment.HOME ?? (image && writableHome(image, spec.mounts));
  const privateHome = given === undefined ? HOMES.find(isFree) : undefined;
  const home = given ?? privateHome ?? "/";
  const all = image === undefined ? {} : withAccount(image, { ...spec, home });
  const changed = Object.entries<string>({ ...all }).filter(
    ([name, text]) => isFree(`/etc/${name}`) && text !== image?.[name as "passwd"],
  );
  return {
    spec: { ...spec, environment: { ...spec.environment, HOME: home }, privateHome },
    files: Object.fromEntries(changed),
  };
}

/** The image's home holds its settings, and in a mount its data, so it stays if it works. */
function writableHome(image: ImageUser, mounts: readonly Mount[]): string | undefined {
  const { home, isHomeWritable } = image;
  if (home === undefined) return undefined;
  const mount = mounts.find(({ target }) => isInFolder(home, target));
  if (mount !== undefined) return mount.readOnly ? undefined : home;
  return isHomeWritable || mounts.some(({ target }) => isInFolder(target, home)) ? home : undefined;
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
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const draft = `${path}.new`;
  writeFileSync(draft, text, { encoding: "latin1", flush: true });
  chmodSync(draft, 0o644);
  renameSync(draft, path);
  return path;
}
