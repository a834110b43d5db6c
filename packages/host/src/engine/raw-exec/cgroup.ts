import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Where cgroup v2 is mounted: alone, or beside the hierarchies of v1. */
const MOUNTS = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"];

/** The folder of a new v2 cgroup below the agent's own, or `undefined` if it may create none. */
export function createCgroup(): string | undefined {
  const own = /^0::(.+)$/m.exec(tryTo(() => readFileSync("/proc/self/cgroup", "utf8")) ?? "")?.[1];
  if (own === undefined) return undefined;
  const parents = MOUNTS.map((mount) => join(mount, own));
  const parent = parents.find((folder) => pidsIn(folder).includes(process.pid));
  if (parent === undefined) return undefined;
  const cgroup = join(parent, `mesh-${randomUUID()}`);
  return tryTo(() => {
    mkdirSync(cgroup);
    return cgroup;
  });
}

/** If the kernel refuses, the cgroup stays empty and the session alone identifies the members. */
export function moveToCgroup(cgroup: string, pid: number): void {
  tryTo(() => writeFileSync(join(cgroup, "cgroup.procs"), String(pid)));
}

/** The processes in the cgroup and in those below it. */
export function cgroupPids(cgroup: string): readonly number[] {
  return [...pidsIn(cgroup), ...childrenOf(cgroup).flatMap(cgroupPids)];
}

/** Since Linux 5.14, this also kills processes that the agent may not signal, as under sudo. */
export function killCgroup(cgroup: string): void {
  tryTo(() => writeFileSync(join(cgroup, "cgroup.kill"), "1"));
}

/** The kernel removes only an empty cgroup, so its daemons move to the one above. */
export function removeCgroup(cgroup: string): void {
  for (const child of childrenOf(cgroup)) removeCgroup(child);
  for (const pid of pidsIn(cgroup)) moveToCgroup(dirname(cgroup), pid);
  tryTo(() => rmdirSync(cgroup));
}

function pidsIn(cgroup: string): readonly number[] {
  const text = tryTo(() => readFileSync(join(cgroup, "cgroup.procs"), "utf8")) ?? "";
  // A process of another pid namespace is listed as 0.
  return text
    .split("\n")
    .map(Number)
    .filter((pid) => pid > 0);
}

function childrenOf(cgroup: string): readonly string[] {
  const entries = tryTo(() => readdirSync(cgroup, { withFileTypes: true })) ?? [];
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(cgroup, name));
}

/** Cgroups are optional: they may be absent, read-only or already removed. */
function tryTo<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
