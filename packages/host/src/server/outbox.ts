import { type ApiError, isApiError, type Report, type ReportsRequest } from "@mesh/protocol";
import { ageOf } from "../runtime/clock.ts";
import { batchSizer } from "./batch-size.ts";
import type { LinkContext } from "./context.ts";

/** A queue of items to send to the server. */
export interface Outbox {
  /** Sends the next that are due; resolves with how many the server took or refused. */
  send(): Promise<number>;
  /** Resolves when there may be something to send again. */
  wait(): Promise<void>;
}

/** At most this many at a time; the protocol allows 500 reports and 100 pieces of output. */
const BATCH = 100;
/** Refusals that a single item's content can cause, so that others must not wait behind it. */
const REFUSALS = [400, 413, 422, 500];
/** When a report is sent again that the server refused. */
const REFUSED_MS = 60_000;
/** How long an end waits for its output. A longer wait could make the Job miss its deadline. */
const OUTPUT_MS = 2000;

/** A report that the server refuses is put aside for a while and holds up no other. */
export function createOutbox(context: LinkContext): Outbox {
  const { client, journal, clock, log, signal } = context;
  const batches = batchSizer(clock);
  /** For each rejected report, the elapsed time before which it is not resent. */
  const aside = new Map<string, number>();
  /** Whether some wait for the output of their runs. */
  let isWaiting = false;
  const deliver = async (reports: readonly Report[]): Promise<void> => {
    const { acknowledged } = await client.report(requestOf(context, reports));
    const sent = new Set(reports.map(({ id }) => id));
    const known = acknowledged.filter((id) => sent.has(id));
    if (known.length === 0) throw new Error("the server acknowledged no report");
    for (const id of known) aside.delete(id);
    journal.acknowledge(known);
    context.onAcknowledged();
  };
  const deliverEach = async (reports: readonly Report[]): Promise<void> => {
    for (const report of reports) {
      try {
        await deliver([report]);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        aside.set(report.id, clock.elapsed() + REFUSED_MS);
        log.error({ report, reason: error.message }, "the server rejected a report");
      }
    }
  };
  const hasOutputBefore = (report: Report): boolean => {
    const age = clock.now() - report.at;
    const run = endedRun(report);
    return run !== undefined && age >= 0 && age < OUTPUT_MS && journal.hasPieces(run);
  };
  return {
    send: async () => {
      const pending = journal
        .pendingReports(BATCH + aside.size)
        .filter(({ id }) => (aside.get(id) ?? 0) <= clock.elapsed());
      const ready = pending.filter((report) => !hasOutputBefore(report));
      isWaiting = ready.length < pending.length;
      const batch = batches.fit(ready.slice(0, BATCH));
      if (batch.length === 0) return 0;
      try {
        await batches.time(() => deliver(batch));
      } catch (error) {
        if (!isRefusal(error)) throw error;
        await deliverEach(batch);
      }
      return batch.length;
    },
    wait: () => {
      const withinMs = isWaiting ? OUTPUT_MS : REFUSED_MS;
      return context.reports.wait(
        signal,
        isWaiting || aside.size > 0 ? { clock, withinMs } : undefined,
      );
    },
  };
}

/** Names the output that these reports overtake, so that its readers wait for it. */
function requestOf(context: LinkContext, reports: readonly Report[]): ReportsRequest {
  const { node, agentId } = context.registration;
  const { journal } = context;
  const pendingOutput = reports
    .flatMap((report) => endedRun(report) ?? [])
    .flatMap((of) => {
      const number = journal.lastPieceNumber(of);
      return number === undefined ? [] : { of, number };
    });
  return {
    node,
    agentId,
    reports: reports.map((report) => withServerTime(context, report)),
    ...(pendingOutput.length > 0 && { pendingOutput }),
  };
}

/** Adds when the task started or ended, by which the server judges its deadlines. */
function withServerTime({ journal, clock, serverClock }: LinkContext, report: Report): Report {
  const now = serverClock.now();
  if (report.kind !== "task" || now === undefined) return report;
  const task = journal.task(report.taskId);
  const moment = report.report.status === "running" ? task?.started : task?.ended;
  const ageMs = moment === undefined ? clock.now() - report.at : ageOf(clock, moment);
  return { ...report, serverTime: Math.max(0, Math.floor(now - Math.max(0, ageMs))) };
}

/** The output of containers. What the server cannot read is given up. */
export function createOutputBox(context: LinkContext): Outbox {
  const { client, registration, journal, log, signal } = context;
  const { node, agentId } = registration;
  const batches = batchSizer(context.clock);
  type Piece = ReturnType<typeof journal.pieces>[number];
  const deliver = async (found: readonly Piece[]): Promise<void> => {
    await client.sendOutput({ node, agentId, pieces: found.map(({ piece }) => piece) });
    remove(found);
  };
  const remove = (found: readonly Piece[]): void => {
    journal.transaction(() => journal.removePieces(found.map(({ key }) => key)));
    // The report of an end may have waited for this.
    context.reports.notify();
  };
  /** If the server fails on every piece, the cause is not their content, so they are kept. */
  const deliverEach = async (batch: readonly Piece[], error: ApiError): Promise<void> => {
    const refused: Piece[] = [];
    for (const one of batch) {
      await deliver([one]).catch((reason: unknown) => {
        if (!isRefusal(reason)) throw reason;
        refused.push(one);
      });
    }
    if (refused.length === batch.length && error.status === 500) throw error;
    remove(refused);
    const runs = [...new Set(refused.map(({ piece }) => piece.of))];
    log.error({ runs, reason: error.message }, "the server rejected output");
  };
  /** The runs that have not had their turn. Turns keep a burst from holding up other output. */
  let waiting: readonly string[] = [];
  return {
    send: async () => {
      if (waiting.length === 0) waiting = journal.runsWithPieces();
      const batch = batches.fit(journal.pieces(BATCH, waiting[0]));
      waiting = waiting.filter((run) => batch.every(({ piece }) => piece.of !== run));
      if (batch.length === 0) return 0;
      try {
        await batches.time(() => deliver(batch));
      } catch (error) {
        if (!isRefusal(error)) throw error;
        await deliverEach(batch, error);
      }
      return batch.length;
    },
    wait: () => context.output.wait(signal),
  };
}

function isRefusal(error: unknown): error is ApiError {
  return isApiError(error) && REFUSALS.includes(error.status);
}

/** The task or run whose end this is the report of. */
function endedRun(report: Report): string | undefined {
  if (report.kind === "task") {
    const isEnd = report.report.status !== "running" && report.report.status !== "healthy";
    return isEnd ? report.taskId : undefined;
  }
  const { outcome } = report.record;
  return outcome === "succeeded" || outcome === "failed" ? report.record.runId : undefined;
}
