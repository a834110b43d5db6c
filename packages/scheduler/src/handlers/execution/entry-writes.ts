// Lets the steps, progress and logs of different Jobs share statements. A shared statement skips a
// Job that is locked, and that Job's write is then sent alone, so that it delays no other.

import { batched } from "../../runtime/batcher.ts";
import type { EntryWrite, JobDataStore } from "../../stores/job-data.ts";
import type { WriteStore } from "../../stores/store.ts";
import type { Execution } from "./execution.ts";

type EntryWriter = Pick<JobDataStore, "writeStep" | "writeReport">;

const writers = /* @__PURE__ */ new WeakMap<WriteStore, EntryWriter>();

/** The store's methods with these names, in batches. Each resolves once its write is committed. */
export function entryWriterOf({ runtime: { store } }: Execution): EntryWriter {
  const writer = writers.get(store) ?? batchedWriter(store.jobData);
  writers.set(store, writer);
  return writer;
}

function batchedWriter(data: JobDataStore): EntryWriter {
  const options = { bytesOf: ({ entry }: EntryWrite) => Buffer.byteLength(entry.value) };
  const tryStep = batched<EntryWrite, boolean>((writes) => data.tryWriteSteps(writes), options);
  const tryReport = batched<EntryWrite, boolean>((writes) => data.tryWriteReports(writes), options);
  return {
    writeStep: async (job, entry) => (await tryStep({ job, entry })) || data.writeStep(job, entry),
    async writeReport(job, entry) {
      if (!(await tryReport({ job, entry }))) await data.writeReport(job, entry);
    },
  };
}
