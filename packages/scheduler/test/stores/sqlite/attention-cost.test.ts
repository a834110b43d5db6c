import { DatabaseSync } from "node:sqlite";
import type { SqliteDriver } from "../../../src/sqlite.ts";
import { attentionByGroupContract, attentionCostContract } from "../../contracts/attention-cost.ts";
import { sqliteStore } from "../../support/internal-stores.ts";

/** The `where` of each read of Jobs, schedules, the ledger or dependencies, and a column of it. */
const READS: readonly (readonly [where: RegExp, column: string])[] = [
  [/\bwhere (?=(j\.)?status = 'failed')/g, "created_at"],
  [/(?<=mesh_ledger l\b((?!\bwhere\b).)*)\bwhere /gs, "l.last_at"],
  [/(?<=mesh_dependencies_after\s+)where /g, "after_id"],
  [/(?<=mesh_jobs_requeued\s+)where /g, "due_at"],
  [/(?<=mesh_schedules\s+)where (?=wake_at)/g, "wake_at"],
];

attentionCostContract(() => {
  let visits = 0;
  let isCounting = false;
  class CountingDatabase extends DatabaseSync {
    constructor(...values: ConstructorParameters<typeof DatabaseSync>) {
      super(...values);
      this.function("visit", (_: unknown) => ++visits);
    }
    override prepare(text: string) {
      const counted = READS.reduce(
        (own, [where, column]) => own.replace(where, `where visit(${column}) and `),
        text,
      );
      return super.prepare(isCounting ? counted : text);
    }
  }
  return {
    make: (now) => sqliteStore(":memory:", { now, driver: CountingDatabase as SqliteDriver }),
    async costOf(call) {
      isCounting = true;
      await call();
      return visits;
    },
  };
});

attentionByGroupContract(() => (now) => sqliteStore(":memory:", { now }));
