import { isTerminalTask } from "@mesh/jobs";
import type { OutputPiece } from "@mesh/protocol";
import type { Columns } from "@mesh/scheduler/control-plane";
import { fromRow, selectList } from "../db/rows.ts";
import { OUTPUT } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { parseTaskId } from "../model/job-ids.ts";
import { loadJobs, stateOf } from "../resources/job-lookup.ts";
import type { Chunk, SecretMask } from "./secret-mask.ts";

/** The columns of a `Chunk`. */
export const CHUNK: Columns = [...OUTPUT.slice(1), ["isTail", "is_tail", "boolean"]];

/** A step's last chunk is made within this time after its exit. */
const LAST_CHUNK_MS = 5_000;

/**
 * Hides secrets in the chunks that a run has from the number `from` on. If they reach the end of a
 * complete output, what the last one has held back follows as a further chunk.
 */
export async function maskOutput(
  fleet: Fleet,
  { run, mask, from }: { readonly run: string; readonly mask: SecretMask; readonly from: number },
  chunks: readonly Chunk[],
): Promise<readonly OutputPiece[]> {
  const context = await chunksBefore(fleet, run, from, mask.contextLength);
  const { pieces, rest } = mask.chunks([...context, ...chunks]);
  const last = pieces.at(-1);
  if (last !== undefined && rest !== "" && (await endsWith(fleet, run, last))) {
    pieces.push({ number: last.number + 1, at: last.at, text: rest });
  }
  return pieces.filter(({ number }) => number >= from);
}

/** The chunks before a number, in order: enough for `length` characters, or all. */
async function chunksBefore(
  { database }: Fleet,
  run: string,
  number: number,
  length: number,
): Promise<readonly Chunk[]> {
  const text = `select ${selectList(CHUNK)} from ${database.table("output")}
    where of_run = $1 and number < cast($2 as bigint) order by number desc limit $3`;
  const chunks: Chunk[] = [];
  let [before, found] = [number, 0];
  for (let limit = 2; before > 0 && found < length; limit *= 4) {
    const rows = await database.exec(text, [run, before, limit]);
    for (const chunk of rows.map((row) => fromRow<Chunk>(CHUNK, row))) {
      chunks.push(chunk);
      found += chunk.text.length;
      before = chunk.number;
    }
    if (rows.length < limit) break;
  }
  return chunks.reverse();
}

/** Whether no chunk will follow this one. A run's end is stored after its node's announcement. */
async function endsWith(fleet: Fleet, run: string, last: OutputPiece): Promise<boolean> {
  const { database } = fleet;
  if (!(await hasEnded(fleet, run, last))) return false;
  const later = `select of_run from ${database.table("output")} where of_run = $1 and number > $2
    union all
    select of_run from ${database.table("output_sizes")} where of_run = $1 and last_number > $2
    limit 1`;
  return (await database.exec(later, [run, last.number])).length === 0;
}

async function hasEnded(fleet: Fleet, run: string, last: OutputPiece): Promise<boolean> {
  const { database } = fleet;
  const { job: key, index } = parseTaskId(run);
  const [job] = (await loadJobs(fleet, [key])).values();
  if (job !== undefined) {
    const task = stateOf(job)?.tasks[index];
    return task === undefined || isTerminalTask(task.actualStatus);
  }
  const [owner = "", module = ""] = run.split(".");
  const text = `select key, at, is_ended, outcome from ${database.table("container_runs")}
    where node = $1 and module = $2 and key in ($3, $4)`;
  const [row] = await database.exec(text, [owner, module, `run:${run}`, `step:${run}`]);
  if (row === undefined) {
    // A Job that is gone has ended, but a node reports a run-once step only at its end.
    const node = `select name from ${database.table("nodes")} where name = $1`;
    return (await database.exec(node, [owner])).length === 0;
  }
  // A failed run-once step is tried again under the same id, and continues its output.
  const isRetried = row.key === `step:${run}` && row.outcome === "failed";
  return isRetried ? last.at <= Number(row.at) + LAST_CHUNK_MS : Boolean(row.is_ended);
}
