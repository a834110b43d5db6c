import { logOf } from "../handlers/progress.ts";
import type { JobRecord } from "../model/records.ts";
import { decodeOutcome } from "../model/values.ts";
import { partsOf } from "../stores/optional.ts";
import type { Store } from "../stores/store.ts";

/** What a Job's handler has reported so far. A field is absent if it has reported nothing. */
export interface JobReports {
  /** The latest value of `progress`. */
  readonly progress?: unknown;
  /** The newest lines of all attempts, oldest first. */
  readonly logs?: readonly { readonly at: Date; readonly attempt: number; readonly text: string }[];
  /** The number of older lines that were dropped. */
  readonly droppedLogs?: number;
  /** The finished steps, oldest first. */
  readonly steps?: readonly {
    readonly name: string;
    readonly at: Date;
    readonly result: unknown;
  }[];
}

export async function jobReports(store: Store, record: JobRecord): Promise<JobReports> {
  const entries = await partsOf(store).jobData.read(record);
  const progress = entries.find(({ kind }) => kind === "progress");
  const { lines, dropped } = logOf(entries);
  const steps = entries
    .filter(({ kind }) => kind === "step")
    .map(({ name, at, value }) => ({ name, at: new Date(at), result: decodeOutcome(value).value }));
  return {
    ...(progress && { progress: decodeOutcome(progress.value).value }),
    ...(lines.length > 0 && { logs: lines.map((line) => ({ ...line, at: new Date(line.at) })) }),
    ...(dropped > 0 && { droppedLogs: dropped }),
    ...(steps.length > 0 && { steps }),
  };
}
