import { sumOf } from "../src/model/collections.ts";
import { definitionsOf, pollingParents, type Tally } from "./facts.ts";
import type { Call, Journal, Request, Span, StoreCall } from "./journal.ts";
import { disturbancesOf } from "./obstacles.ts";
import type { Input, Release } from "./scenario.ts";
import { overlap } from "./spans.ts";

// The guarantee that the cost to the database follows the Jobs.
//
// A team is the workers that share their polls and upkeep: in a rotation those with the same
// handlers, and otherwise each worker alone. Only the heartbeats grow with its size.

/** Store calls of each worker: heartbeats, declarations, expired leases and announcements. */
const WORKER_CALLS = { perLease: 10, perSecond: 0.2 };
/** Store calls of each team: polls and upkeep. */
const TEAM_CALLS = { perLease: 3, perSecond: 5 };
/** Without a rotation, a worker polls a queue with blocked Jobs this often in a second. */
const BLOCKED_POLLS = 4;
/** Store calls for a plain Job: its insert and result, and those of each team that it wakes. */
const JOB_CALLS = { own: 3, perTeam: 2 };
/** In a shorter stream of Jobs, one pass of the upkeep would stand out. */
const MIN_STREAM_JOBS = 20;

/** Idle workers write almost nothing, and the calls for a second or a plain Job are bounded. */
export function* quiet(journal: Journal, judged: Tally): Iterable<string> {
  const { end, hasRotation } = journal;
  if (end === undefined) return;
  const mode = hasRotation ? "in a rotation" : "alone";
  if (pollingParents(journal).size === 0) {
    judged(`idle ${mode}`);
    yield* idleWrites(journal);
    yield* excess(journal, end.idle, 0);
  }
  for (const stream of streamsOf(journal)) {
    judged(`stream ${mode}`);
    yield* excess(journal, stream, stream.jobs);
  }
}

/** They write nothing but heartbeats and postponed expiries. */
function* idleWrites({ end, requests, attempts }: Journal): Iterable<string> {
  const dependencies = [...requests.values()].flatMap(({ job }) => job.after ?? []);
  const children = attempts.filter(({ call }) => call).map(({ runId }) => runId);
  const listed = end?.jobs.filter(({ parent }) => parent).map(({ id }) => id) ?? [];
  const held = new Set([...dependencies, ...children, ...listed]);
  for (const [table, rows] of Object.entries(end?.idleWrites ?? {})) {
    if (["jobs", "job_counts"].includes(table) && rows <= held.size) continue;
    if (table !== "workers") yield `idle workers wrote ${rows} rows of ${table}`;
  }
}

/** Compares the store calls in a span with what its length and this many plain Jobs allow. */
function* excess(journal: Journal, span: Span, jobs: number): Iterable<string> {
  const { hasRotation, end, storeCalls } = journal;
  const workers = [...journal.workers].flatMap(([process, own]) =>
    overlap(own, span) ? (journal.releases[process] as Release) : [],
  );
  // A failure hook is a handler of its own.
  const handlersOf = ({ work }: Release): readonly string[] =>
    Object.entries(work)
      .flatMap(([name, { onFailed }]) => (onFailed ? [name, `${name} hook`] : name))
      .sort();
  const teams = hasRotation
    ? [...new Map(workers.map((one) => [handlersOf(one).join(), one])).values()]
    : workers;
  const rateOf = (rate: typeof WORKER_CALLS, { leaseSeconds = 30 }: Release): number =>
    rate.perSecond + rate.perLease / leaseSeconds;
  const mayBeBlocked = !hasRotation && end?.jobs.some(({ status }) => status === "pending");
  const perSecond =
    sumOf(workers, (one) => rateOf(WORKER_CALLS, one)) +
    sumOf(teams, (one) => rateOf(TEAM_CALLS, one)) +
    (mayBeBlocked ? BLOCKED_POLLS * workers.flatMap(handlersOf).length : 0);
  const seconds = (span.to - span.from) / 1_000;
  const perJob = JOB_CALLS.own + JOB_CALLS.perTeam * teams.length;
  const limit = Math.ceil(seconds * perSecond + jobs * perJob);
  const calls = storeCalls.filter(({ at }) => at >= span.from && at < span.to);
  if (calls.length <= limit) return;
  const work = `${jobs === 0 ? "at rest" : `for ${jobs} Jobs`} in ${seconds.toFixed(1)} s`;
  yield `${workers.length} workers made ${calls.length} store calls ${work}, at most ${limit} ` +
    `are allowed: ${commonest(calls)}`;
}

const commonest = (calls: readonly StoreCall[]): string =>
  [...Map.groupBy(calls, ({ name }) => name)]
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, 3)
    .map(([name, { length }]) => `${length} of ${name}`)
    .join(", ");

/** The spans in which callers only enqueued plain Jobs, nothing else ran, and nothing failed. */
function* streamsOf(journal: Journal): Iterable<Span & { readonly jobs: number }> {
  const plain = new Map<Call, string>();
  for (const [tag, request] of journal.requests) {
    if (isPlain(journal, request)) plain.set(request.call, tag);
  }
  const runs: Call[][] = [[]];
  for (const call of journal.calls) {
    if (plain.has(call)) runs.at(-1)?.push(call);
    else runs.push([]);
  }
  for (const calls of runs.filter(({ length }) => length > MIN_STREAM_JOBS)) {
    const span = { from: (calls[0] as Call).from, to: (calls.at(-1) as Call).from };
    const tags = new Set(calls.map((call) => plain.get(call)));
    const others = journal.attempts.filter(({ tag }) => !tags.has(tag));
    if ([...others, ...disturbancesOf(journal)].some((one) => overlap(one, span))) continue;
    yield { ...span, jobs: calls.length - 1 };
  }
}

/** Whether neither the Job nor its handler uses any feature. */
function isPlain(journal: Journal, { call, job }: Request): boolean {
  const { work, input, ...fields } = job;
  const { calls, waits } = input as Input;
  const isBare = (one: object): boolean => JSON.stringify(one) === "{}";
  return (
    call.method === "enqueue" &&
    call.transaction === undefined &&
    calls.length === 0 &&
    waits === undefined &&
    [fields, ...definitionsOf(journal, work)].every(isBare)
  );
}
