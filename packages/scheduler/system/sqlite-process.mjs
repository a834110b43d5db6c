// A process of sqlite-processes.test.ts. It evaluates each message as the body of a function.

import { DatabaseSync } from "node:sqlite";
import { createScheduler } from "@mesh/scheduler";
import { lockSqlite, sqliteStore } from "@mesh/scheduler/sqlite";

const [file, storeOptions] = process.argv.slice(2);
const { version, ...options } = JSON.parse(storeOptions);
/** Reports `version` as that of its SQLite. */
class Versioned extends DatabaseSync {
  constructor(...given) {
    super(...given);
    this.function("sqlite_version", () => version);
  }
}
const started = [];
const problems = [];
const scheduler = createScheduler({
  store: sqliteStore(file, { ...options, driver: version ? Versioned : DatabaseSync }),
  leaseSeconds: 3_600,
  work: {
    quick: ({ runId }) => void started.push(runId),
    /** Runs until it is cancelled. */
    slow({ runId, signal }) {
      started.push(runId);
      return new Promise((_, reject) => signal.addEventListener("abort", reject));
    },
  },
  onEvent: ({ type, message }) => type.startsWith("store.") && problems.push(message),
});
const scope = { file, scheduler, started, problems, lockSqlite, DatabaseSync };
const AsyncFunction = (async () => {}).constructor;

process.on("message", ({ id, body }) => {
  new AsyncFunction(...Object.keys(scope), body)(...Object.values(scope)).then(
    (result) => process.send({ id, result }),
    ({ code, message }) => process.send({ id, error: { code, message } }),
  );
});
process.on("disconnect", () => process.exit());
