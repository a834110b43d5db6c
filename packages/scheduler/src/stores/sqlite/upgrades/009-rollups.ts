import type { Migration } from "./upgrade.ts";

/** Adds the roll-ups behind the dashboard's charts. */
export const rollups: Migration = {
  statements: [
    `create table mesh_rollups (
      step_ms int not null,
      at int not null,
      work text not null,
      tally text not null,
      primary key (step_ms, at, work))`,
  ],
};
