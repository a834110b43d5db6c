import type { Columns } from "../database.ts";
import type { SettingStore, SharedSetting } from "../settings.ts";
import { fields, select } from "./base/builder.ts";
import type { SqlDatabase } from "./base/dialect.ts";

const SETTING: Columns = [
  ["name", "name", "text"],
  ["value", "value", "text"],
  ["expiresAt", "expires_at", "bigint"],
];

/** Shared settings on a SQL database. */
export function sqlSettings({ exec, now, rows, table }: SqlDatabase): SettingStore {
  const settings = table("shared_settings");
  const list = `select ${fields(SETTING)} from ${settings} where expires_at > $1
    order by name, value`;
  const save = `insert into ${settings} (name, value, expires_at)
    select distinct i."name", i."value", i."expiresAt" from ${rows(SETTING)} i
    where true order by 1, 2
    on conflict (name, value) do update set expires_at = excluded.expires_at`;
  return {
    list: () => select<SharedSetting>(exec, list, [now()]),
    async save(items) {
      if (items.length > 0) await exec(save, [{ columns: SETTING, items }]);
    },
  };
}
