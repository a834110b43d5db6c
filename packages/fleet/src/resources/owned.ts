// Who has applied each Job and module. Several owners may have the same one. The owner of a CronJob
// is stored with its schedule.

import type { Exec } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";

/** A Job or module in an owner's files. */
export interface Owned {
  readonly owner: string;
  /** A module belongs to no namespace, so it has that of the owner's latest apply. */
  readonly namespace: string;
  readonly kind: "Job" | "Module";
  readonly name: string;
  /** A Job's id, because a later Job may get its name; a module's name. */
  readonly id: string;
}

function statements({ database }: Fleet) {
  const owned = database.table("owned");
  return {
    list: `select owner, namespace, kind, name, id from ${owned} order by namespace, kind, name`,
    save: `insert into ${owned} (owner, namespace, kind, name, id) values ($1, $2, $3, $4, $5)
      on conflict (owner, namespace, kind, name) do update set id = excluded.id`,
    deleteElsewhere: `delete from ${owned}
      where owner = $1 and namespace <> $2 and kind = 'Module' and name = $3`,
    delete: `delete from ${owned} where owner = $1 and namespace = $2 and kind = $3 and name = $4`,
    deleteOfModule: `delete from ${owned} where kind = 'Module' and name = $1`,
  };
}

export async function listOwned(fleet: Fleet): Promise<readonly Owned[]> {
  return (await fleet.database.exec(statements(fleet).list, [])) as unknown as readonly Owned[];
}

export async function saveOwned(
  fleet: Fleet,
  { owner, namespace, kind, name, id }: Owned,
  exec: Exec = fleet.database.exec,
): Promise<void> {
  const sql = statements(fleet);
  if (kind === "Module") await exec(sql.deleteElsewhere, [owner, namespace, name]);
  await exec(sql.save, [owner, namespace, kind, name, id]);
}

export async function forgetOwned(
  fleet: Fleet,
  { owner, namespace, kind, name }: Owned,
): Promise<void> {
  await fleet.database.exec(statements(fleet).delete, [owner, namespace, kind, name]);
}

/** Forgets the owners of a deleted module, so that they cannot prune a later one of its name. */
export async function forgetModuleOwners(fleet: Fleet, name: string, exec: Exec): Promise<void> {
  await exec(statements(fleet).deleteOfModule, [name]);
}
