import type { OutputPiece, OutputRequest, ReportsRequest } from "@mesh/protocol";
import { type Columns, type Exec, keyText, type Row } from "@mesh/scheduler/control-plane";
import { keyNumber, type Page, type PageQuery, pager } from "../db/paging.ts";
import { fromRow, insertRows, selectList, unqualified } from "../db/rows.ts";
import { OUTPUT, OUTPUT_SIZE } from "../db/tables.ts";
import { format1KeyOf } from "../db/upgraded-database.ts";
import { refusal } from "../errors/api-error.ts";
import { CHUNK, maskOutput } from "../masking/masked-output.ts";
import { masksOf } from "../masking/run-masks.ts";
import type { Chunk, SecretMask } from "../masking/secret-mask.ts";
import type { Fleet } from "../model/fleet.ts";
import { parseTaskId } from "../model/job-ids.ts";
import { OUTPUT_LIMITS, type OutputLimits } from "../model/settings.ts";
import { jobsOfTasks, stateOf } from "../resources/job-lookup.ts";

const limitsOf = ({ settings }: Fleet): OutputLimits => settings.output ?? OUTPUT_LIMITS;

/** The overhead of a chunk, so that many small ones count toward the limit. */
const PIECE = 200;
/** How much of the end of a run's output its summaries show. */
const TAIL_CHARACTERS = 4096;
const NEW_OUTPUT: Columns = [...OUTPUT, ["isTail", "is_tail", "boolean"]];
const RUN: Columns = [["of", "of_run", "text"]];
const CONTAINER = /^[^.]+\.[^.]+\.[^.]+$/;

/**
 * Stores output chunks, ignoring duplicates. Chunks of other nodes' runs are dropped, because they
 * could displace the real ones.
 */
export async function storeOutput(
  fleet: Fleet,
  request: OutputRequest,
  { isTail } = { isTail: false },
): Promise<void> {
  const { database, scheduler } = fleet;
  const kindOf = await ownRuns(fleet, request.node, request.pieces);
  // PostgreSQL refuses an upsert that has one key twice.
  const items = request.pieces
    .filter((a, i, all) => i === all.findIndex((b) => a.number === b.number && a.of === b.of))
    .filter(({ of }) => kindOf(of) !== undefined)
    .map((piece) => ({ ...piece, text: withoutNul(piece.text), isTail }));
  if (items.length === 0) return;
  const [pieces, sizes] = [database.table("output"), database.table("output_sizes")];
  const beginnings = items.filter(({ of, number }) => number === 0 && kindOf(of) === "container");
  const replaceTail = `update set at = excluded.at, text = excluded.text, cut = excluded.cut,
    is_tail = false where ${unqualified(pieces)}.is_tail`;
  await database.transact(async (exec) => {
    for (const piece of beginnings) await dropEarlierOutput(fleet, exec, piece);
    const fresh = await exec(
      `${insertRows(database, pieces, NEW_OUTPUT)} on conflict (of_run, number)
      do ${isTail ? "nothing" : replaceTail} returning of_run as "of", number`,
      [{ columns: NEW_OUTPUT, items }],
    );
    const isFresh = new Set(fresh.map(({ of, number }) => `${number} ${of}`));
    const added = new Map<string, number>();
    for (const { of, number, text } of items) {
      if (!isFresh.has(`${number} ${of}`)) continue;
      added.set(of, (added.get(of) ?? 0) + text.length + PIECE);
    }
    if (added.size === 0) return;
    const grown = [...added].map(([of, size]) => ({ of, size, at: scheduler.now() }));
    const name = unqualified(sizes);
    await exec(
      `${insertRows(database, sizes, OUTPUT_SIZE)} on conflict (of_run)
        do update set at = excluded.at, size = ${name}.size + excluded.size`,
      [{ columns: OUTPUT_SIZE, items: grown }],
    );
    const large = await exec(
      `select s.of_run as "of" from ${database.rows(RUN)} i join ${sizes} s on s.of_run = i."of"
        where s.size > ${limitsOf(fleet).ofRun}`,
      [{ columns: RUN, items: grown }],
    );
    for (const { of } of large) await cutMiddle(fleet, exec, of as string);
  });
  await database.notify("output");
}

/**
 * Stores what a node's reports say about output. A task's result carries the tail of its output.
 * Unless more is announced, that tail serves as chunk 0 until a real one arrives.
 */
export async function storeReportedOutput(
  fleet: Fleet,
  { node, reports, pendingOutput = [] }: ReportsRequest,
): Promise<void> {
  const { database, scheduler } = fleet;
  const tails = reports.flatMap((report) =>
    report.kind === "task" && report.output !== undefined
      ? { of: report.taskId, number: 0, at: report.at, text: withoutNul(report.output) }
      : [],
  );
  const pieces = tails.filter(({ of }) => !pendingOutput.some((pending) => pending.of === of));
  if (pieces.length > 0) await storeOutput(fleet, { node, pieces }, { isTail: true });
  if (pendingOutput.length === 0) return;
  const kindOf = await ownRuns(fleet, node, pendingOutput);
  const text = `insert into ${database.table("output_sizes")}
      (of_run, at, size, last_number, tail, reported_at)
    values ($1, $2, $3, $4, $5, $6)
    on conflict (of_run) do update set last_number = excluded.last_number,
      tail = excluded.tail, reported_at = excluded.reported_at`;
  // This is by the node's clock, as the times of its chunks are.
  const reportedAt = Math.max(0, ...reports.map(({ at }) => at));
  // One row at a time, because a batch could deadlock with the node's upload of those chunks.
  for (const { of, number } of pendingOutput.filter((one) => kindOf(one.of) !== undefined)) {
    const tail = tails.find((one) => one.of === of)?.text.slice(-TAIL_CHARACTERS) || null;
    await database.exec(text, [of, scheduler.now(), tail?.length ?? 0, number, tail, reportedAt]);
  }
}

/** PostgreSQL cannot store NUL in a string. */
const withoutNul = (text: string): string => text.replaceAll("\0", "\ufffd");

/**
 * An agent that has lost its journal repeats run-once steps under the same id, and numbers their
 * chunks from 0 again. They would be taken for duplicates.
 */
async function dropEarlierOutput(
  { database }: Fleet,
  exec: Exec,
  { of, at }: OutputRequest["pieces"][number],
): Promise<void> {
  const [pieces, sizes] = [database.table("output"), database.table("output_sizes")];
  const earlier = `select at from ${pieces} where of_run = $1 and number = 0 and at < $2`;
  if ((await exec(earlier, [of, at])).length === 0) return;
  await exec(`delete from ${pieces} where of_run = $1`, [of]);
  // The repeated run's result can arrive before this chunk, and its announcement must stay.
  await exec(`delete from ${sizes} where of_run = $1 and coalesce(reported_at, 0) < $2`, [of, at]);
  await exec(`update ${sizes} set size = 0 where of_run = $1`, [of]);
}

/** Which runs are the node's own, and whether each is a task or a module's container. */
async function ownRuns(
  fleet: Fleet,
  node: string,
  pieces: readonly { readonly of: string }[],
): Promise<(of: string) => "task" | "container" | undefined> {
  // A container's run is named after node, module and container, a task after namespace and Job.
  const isContainers = (of: string): boolean => of.startsWith(`${node}.`) && CONTAINER.test(of);
  const jobs = await jobsOfTasks(fleet, node, new Set(pieces.map(({ of }) => of)));
  return (of) => {
    const { job, index } = parseTaskId(of);
    const record = jobs.get(keyText(job));
    if (record === undefined) return isContainers(of) ? "container" : undefined;
    return stateOf(record)?.tasks[index]?.nodeId === node ? "task" : undefined;
  };
}

/**
 * Deletes the middle of a run's output, keeping a quarter of the limit before it and half after.
 */
async function cutMiddle(fleet: Fleet, exec: Exec, of: string): Promise<void> {
  const { database } = fleet;
  const { ofRun: most } = limitsOf(fleet);
  const pieces = database.table("output");
  const rows = await readSizes(fleet, exec, of);
  const sizeOf = ({ length }: { length: number }): number => length + PIECE;
  let size = rows.reduce((sum, row) => sum + sizeOf(row), 0);
  // After the first cut the beginning ends where numbers are missing.
  let from = 0;
  for (let start = 0; from < rows.length; from += 1) {
    const row = rows[from];
    if (row === undefined || row.number !== from) break;
    start += sizeOf(row);
    if (from > 0 && start > most / 4) break;
  }
  let to = from;
  let cut = 0;
  for (; to < rows.length - 1 && size > (most * 3) / 4; to += 1) {
    const row = rows[to];
    if (row === undefined) break;
    size -= sizeOf(row);
    cut += row.length + Number(row.cut ?? 0);
  }
  const [first, next] = [rows[from]?.number, rows[to]?.number];
  await exec(`delete from ${pieces} where of_run = $1 and number >= $2 and number < $3`, [
    of,
    first,
    next,
  ]);
  const markCut = `update ${pieces} set cut = $3 where of_run = $1 and number = $2`;
  const all = Math.min(cut + Number(rows[to]?.cut ?? 0), Number.MAX_SAFE_INTEGER);
  await exec(markCut, [of, next, all]);
  await exec(`update ${database.table("output_sizes")} set size = $2 where of_run = $1`, [
    of,
    size,
  ]);
}

type ChunkSize = { readonly number: number; readonly length: number; readonly cut: number | null };

async function readSizes(
  { database }: Fleet,
  exec: Exec,
  of: string,
): Promise<readonly ChunkSize[]> {
  const text = `select number, length(text) as length, cut from ${database.table("output")}
    where of_run = $1 order by number`;
  return (await exec(text, [of])) as ChunkSize[];
}

const chunkOf = (row: Row): Chunk => fromRow<Chunk>(CHUNK, row);
const pieceOf = ({ isTail: _, ...piece }: Chunk): OutputPiece => piece;

/** Returns a run's output from a chunk on, waiting up to `waitSeconds` for the first. */
async function readOutput(
  { database, waits }: Fleet,
  of: string,
  options: {
    readonly from: number;
    readonly limit: number;
    readonly waitSeconds: number;
    readonly signal?: AbortSignal | undefined;
  },
): Promise<readonly Chunk[]> {
  const text = `select ${selectList(CHUNK)} from ${database.table("output")}
    where of_run = $1 and number >= cast($2 as bigint) order by number limit $3`;
  const pieces = await waits.until({
    topic: "output",
    seconds: options.waitSeconds,
    async read() {
      const rows = await database.exec(text, [of, options.from, options.limit]);
      return rows.length === 0 ? undefined : rows.map(chunkOf);
    },
    signal: options.signal,
  });
  if (pieces === undefined) await requireOwner(database, of);
  return pieces ?? [];
}

/**
 * A run's id starts with its namespace or its node. The run itself is not looked up: clients follow
 * output before a node has reported the run, and after its Job is removed.
 */
async function requireOwner(database: Fleet["database"], run: string): Promise<void> {
  const owners = await database.exec(
    `select name from ${database.table("namespaces")} where name = $1
      union all select name from ${database.table("nodes")} where name = $1
      union all select node from ${database.table("container_runs")} where node = $1 limit 1`,
    [/^([^.]+)\./.exec(run)?.[1] ?? ""],
  );
  if (owners.length > 0 || (await format1KeyOf(database, parseTaskId(run).job.id))) return;
  const help = "use the id of a task, or the runId of a scheduled container's run";
  throw refusal(404, "not-found", `there is no run ${run}`, help);
}

const PIECES = pager("output pieces", keyNumber);

/** A page of a run's output, exactly as it was printed unless `hidesSecrets` is set. */
export async function readOutputPage(
  fleet: Fleet,
  run: string,
  query: PageQuery & Parameters<typeof readOutput>[2] & { readonly hidesSecrets: boolean },
): Promise<Page<OutputPiece> & { readonly isPending?: boolean; readonly tail?: string }> {
  const from = Math.max(query.from, (PIECES.after(query) ?? -1) + 1);
  const readMask = async () => (query.hidesSecrets ? await maskOf(fleet, run) : undefined);
  const readPage = async (waitSeconds: number): Promise<Page<OutputPiece>> => {
    const options = { ...query, from, waitSeconds, limit: query.limit + 1 };
    const chunks = await readOutput(fleet, run, options);
    // The secrets are read after the chunks, because a run can get a new one during the wait.
    const mask = await readMask();
    const pieces = mask
      ? await maskOutput(fleet, { run, mask, from }, chunks)
      : chunks.map(pieceOf);
    return PIECES.page(pieces, query, ({ number }) => number);
  };
  const page = await readPage(query.waitSeconds);
  if (page.items.length > 0) return page;
  const { lastNumber, tail } = await readAnnouncement(fleet, run);
  if (lastNumber < from) return { items: [] };
  // The announced chunks may have arrived between the two queries.
  const again = await readPage(0);
  if (again.items.length > 0) return again;
  const shown = tail && ((await readMask())?.text(tail) ?? tail);
  return { items: [], isPending: true, ...(shown && { tail: shown }) };
}

async function maskOf(fleet: Fleet, run: string): Promise<SecretMask | undefined> {
  return (await masksOf(fleet, [run])).get(run);
}

/**
 * Returns a run's output without its secrets, and without the middle if it exceeds `limit` chunks
 * or `maxCharacters`. The first and last chunk are always there. An empty placeholder follows if
 * the node has more to send.
 */
export async function readShownOutput(
  fleet: Fleet,
  run: string,
  limit: number,
  {
    maxCharacters = Number.POSITIVE_INFINITY,
  }: { readonly maxCharacters?: number | undefined } = {},
): Promise<readonly OutputPiece[]> {
  const { database } = fleet;
  const { lastNumber, tail } = await readAnnouncement(fleet, run);
  const sizes = await readSizes(fleet, database.exec, run);
  if (sizes.length === 0) await requireOwner(database, run);
  const middle = middleOf(sizes, { chunks: limit, characters: maxCharacters });
  const [from, to] = [middle[0]?.number ?? -1, middle.at(-1)?.number ?? -1];
  const number = (sizes.at(-1)?.number ?? -1) + 1;
  const rows = await database.exec(
    `select ${selectList(CHUNK)} from ${database.table("output")}
      where of_run = $1 and number not between $2 and $3 and number <= $4 order by number`,
    [run, from, to, number - 1],
  );
  const chunks = rows.map(chunkOf);
  const mask = await maskOf(fleet, run);
  const stored = mask
    ? await maskOutput(fleet, { run, mask, from: 0 }, chunks)
    : chunks.map(pieceOf);
  const omitted = middle.reduce((sum, { length, cut }) => sum + length + Number(cut ?? 0), 0);
  const afterGap = omitted > 0 ? stored.find((piece) => piece.number > to) : undefined;
  const pieces = stored.map((piece) =>
    piece === afterGap ? { ...piece, cut: omitted + (piece.cut ?? 0) } : piece,
  );
  if (lastNumber < number) return pieces;
  const pending = { isPending: true, tail: mask?.text(tail) ?? tail };
  return [...pieces, { number, at: fleet.scheduler.now(), text: "", ...pending }];
}

/** The chunks to omit if there is too much. The start and the end get half of each limit. */
function middleOf(
  sizes: readonly ChunkSize[],
  limits: { readonly chunks: number; readonly characters: number },
): readonly ChunkSize[] {
  const countWithin = (chunks: readonly ChunkSize[], share: number): number => {
    let characters = 0;
    const count = chunks.findIndex(({ length }, index) => {
      characters += length;
      return index >= limits.chunks * share || characters > limits.characters * share;
    });
    return count < 0 ? chunks.length : Math.max(count, 1);
  };
  if (countWithin(sizes, 1) === sizes.length) return [];
  return sizes.slice(countWithin(sizes, 0.5), -countWithin(sizes.toReversed(), 0.5));
}

/** The number of the last chunk that a run's result has announced, or -1, and its last lines. */
async function readAnnouncement(
  { database }: Fleet,
  run: string,
): Promise<{ readonly lastNumber: number; readonly tail: string }> {
  const text = `select last_number, tail from ${database.table("output_sizes")} where of_run = $1`;
  const [row] = await database.exec(text, [run]);
  return { lastNumber: Number(row?.last_number ?? -1), tail: String(row?.tail ?? "") };
}

/** The last characters that each of these runs has printed, without its secrets. */
export async function outputTails(
  fleet: Fleet,
  runs: readonly string[],
  length = TAIL_CHARACTERS,
): Promise<ReadonlyMap<string, string>> {
  const { database } = fleet;
  const output = database.table("output");
  const text = `select i."of" as "of", ${selectList(CHUNK, "o")}, s.tail
    from ${database.rows(RUN)} i
    left join ${database.table("output_sizes")} s on s.of_run = i."of"
    left join ${output} o on o.of_run = i."of" and s.tail is null
      and o.number > (select max(m.number) from ${output} m where m.of_run = i."of") - 20
    where s.tail is not null or o.text is not null
    order by o.number`;
  const items = runs.map((of) => ({ of }));
  const rows = items.length === 0 ? [] : await database.exec(text, [{ columns: RUN, items }]);
  const byRun = Map.groupBy(rows, ({ of }) => of as string);
  const masks = await masksOf(fleet, [...byRun.keys()]);
  const tails = new Map<string, string>();
  for (const [run, own] of byRun) {
    const mask = masks.get(run);
    const announced = own[0]?.tail as string | null;
    if (announced !== null) {
      tails.set(run, mask?.text(announced) ?? announced);
      continue;
    }
    const chunks = own.map(chunkOf);
    const from = chunks[0]?.number ?? 0;
    const pieces = mask ? await maskOutput(fleet, { run, mask, from }, chunks) : chunks;
    tails.set(
      run,
      pieces
        .map((piece) => piece.text)
        .join("")
        .slice(-length),
    );
  }
  return tails;
}
