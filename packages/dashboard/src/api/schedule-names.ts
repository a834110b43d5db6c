import type { ScheduleRow } from "@mesh/views";

export type Named = Pick<ScheduleRow, "namespace" | "name" | "key" | "id">;

/** What identifies a schedule in links and routes. It needs no URL encoding. */
export const idOf = ({ id, name }: Named): string => id ?? name;

export const labelOf = ({ name, key }: Named): string =>
  key === undefined ? name : `${name} (${key})`;
