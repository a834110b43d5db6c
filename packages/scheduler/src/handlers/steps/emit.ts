// Implements `emit`. Each value has a *source*: a step, or outside steps the *stretch* of code that
// follows an outcome. The journal has a mark for each source that has emitted, and takes no other
// entry before the earlier values are stored. So a replay knows what a reader may already have:
//
// - A step that runs again starts with a reset.
// - A stretch that an earlier execution has completed emits nothing.
// - Any other stretch skips the values that it repeats, and starts with a reset if one differs.

import { PermanentError } from "../../errors/errors.ts";
import { isInHandler } from "../../model/handler-frame.ts";
import { emitName } from "../../model/journal-entries.ts";
import { inNeutralContext } from "../../model/neutral-context.ts";
import {
  itemsOf,
  MAX_STREAM_BYTES,
  MAX_STREAM_VALUE_BYTES,
  type StreamSource,
} from "../../model/stream.ts";
import { describeRefusal, encodeOrRefuse } from "../../model/values.ts";
import { parseNow } from "../execution/contracts.ts";
import { type Execution, isFirstClaim, stateOf } from "../execution/execution.ts";
import { duringOutage } from "../execution/outage.ts";
import {
  type SaveBatch,
  type StreamWriter,
  streamEndOf,
  streamWriter,
} from "../execution/stream-writer.ts";
import { type Journal, saveEntry, type WriteEntry } from "./journal.ts";
import type { Operation } from "./operation.ts";
import type { Region } from "./promise-graph.ts";
import { handled } from "./rejections.ts";
import { hasGoneOnAfter } from "./replay.ts";
import { callersOf, type Emitter, pendingOf, type StepsState } from "./state.ts";

/** With more than this waiting to be stored, `emit` waits for the store. */
const MAX_UNSAVED_BYTES = 2 ** 20;
const RESET = "null";

interface Source {
  readonly shown: StreamSource;
  /** The name of its mark in the journal. */
  readonly mark: string;
  /** Whether it is a stretch that an earlier execution may have run. */
  readonly mayRepeat: boolean;
  /** The values that the stretch has stored earlier, of which it has repeated the first `count`. */
  earlier?: { readonly values: readonly string[]; count: number };
  hasEmitted?: true;
}

export function emitterOf(state: StepsState, loadJournal: () => Promise<Journal>): Emitter {
  const { execution } = state;
  const sources = new Map<string, Source>();
  /** The marks to store, with how many items the stream had before their sources began. */
  const marks = new Map<StreamSource, readonly [name: string, after: number]>();
  let writer: StreamWriter | undefined;
  let last: Promise<unknown> = Promise.resolve();
  let waiting = 0;
  const inOrder = (run: (journal: Journal) => Promise<void>): Promise<void> =>
    inNeutralContext(() => {
      waiting += 1;
      const done = last.then(loadJournal).then(run);
      const end = (): number => --waiting;
      last = done.then(end, end);
      return done;
    });
  const open = async (journal: Journal): Promise<StreamWriter> => {
    const newest = () => execution.runtime.store.streams.newest(execution.record, 1);
    const end = streamEndOf(isFirstClaim(execution) ? [] : await duringOutage(execution, newest));
    writer = streamWriter(end, saverOf(execution, journal, marks));
    return writer;
  };
  const sourceOf = (shown: StreamSource, id: string, mayRepeat = false): Source =>
    sources.getOrInsertComputed(id, () => ({ shown, mark: emitName(id), mayRepeat }));
  const ofStep = ({ name, key, stored }: Operation): Source =>
    sourceOf({ step: name, key }, stored);
  const add = async (journal: Journal, source: Source, json: string): Promise<void> => {
    const own = writer ?? (await open(journal));
    if (source.mayRepeat && !source.hasEmitted)
      source.earlier ??= { values: await earlierValues(execution, journal, source), count: 0 };
    const { values = [], count = 0 } = source.earlier ?? {};
    if (source.earlier && values[count] === json) {
      source.earlier.count += 1;
      return;
    }
    const items = count < values.length ? [RESET, ...values.slice(0, count), json] : [json];
    if (own.end().bytes + Buffer.byteLength(json) > MAX_STREAM_BYTES) throw tooLarge();
    if (!source.hasEmitted && values.length === 0)
      marks.set(source.shown, [source.mark, own.end().count]);
    Object.assign(source, { hasEmitted: true, earlier: undefined });
    for (const item of items) own.add(source.shown, item);
    if (own.unsavedBytes() > MAX_UNSAVED_BYTES) await own.flush();
  };
  return {
    emit(value) {
      if (state.phase === "closed" || execution.dropReason !== undefined) return Promise.resolve();
      const fail = (error: unknown): never => {
        // Unless the handler handles it, the error fails the Job instead of the process.
        state.outcomes.rejections.add(error);
        throw error;
      };
      try {
        const region = emittingRegion(state);
        if (region && isAbandoned(state, region)) return Promise.resolve();
        const stretch = region ? undefined : stretchOf(state);
        const source = stretch
          ? sourceOf({ key: stretch.key }, `\n${stretch.key}`, stretch.mayRepeat)
          : ofStep(region?.operation as Operation);
        const json = encode(execution, value);
        const addIfNew = async (journal: Journal): Promise<void> => {
          if (!stretch?.isReplay || !hasGoneOnAfter(state, stretch.order))
            await add(journal, source, json);
        };
        return inNeutralContext(() => inOrder(addIfNew).catch(fail));
      } catch (error) {
        return Promise.try(fail, error);
      }
    },
    restart(step) {
      const source = ofStep(step);
      const reset = async (journal: Journal): Promise<void> => {
        if (source.hasEmitted || journal.has(source.mark))
          (writer ?? (await open(journal))).add(source.shown, RESET);
      };
      void handled(inOrder(reset));
    },
    finish() {
      const resetShorter = async (): Promise<void> => {
        for (const { shown, earlier } of sources.values()) {
          if (earlier === undefined || earlier.count === earlier.values.length) continue;
          for (const item of [RESET, ...earlier.values.slice(0, earlier.count)])
            writer?.add(shown, item);
        }
      };
      void handled(inOrder(resetShorter));
    },
    unsaved: () => last.then(() => writer?.unsaved() ?? []),
    flush() {
      // `complete` has stored the rest in its transaction, or else the attempt fails.
      if (execution.completing || (waiting === 0 && !writer?.unsavedBytes())) return undefined;
      return inNeutralContext(() => last.then(() => writer?.flush()));
    },
  };
}

function encode(execution: Execution, value: unknown): string {
  if (execution.completing) throw new Error("emit follows complete: move it before");
  const parsed = parseNow(execution, "stream", value);
  const json = encodeOrRefuse(parsed, { maxBytes: MAX_STREAM_VALUE_BYTES });
  if (typeof json === "string") return json;
  throw new PermanentError(`emit cannot store its value: ${describeRefusal(json)}`);
}

function tooLarge(): Error {
  const limit = `the stream of a Job can have ${MAX_STREAM_BYTES / 2 ** 20} MiB`;
  return new PermanentError(`${limit}: store large values elsewhere and emit keys`);
}

/** The try of the step whose code is running, if any. */
function emittingRegion(state: StepsState): Region | undefined {
  const [caller, other] = callersOf(state);
  if (caller || state.loop.isReacting || state.watcher.currentRegion())
    return other ? undefined : caller;
  // A callback of a shared client has no async context, and belongs to the only step that runs.
  const [only, second] = pendingOf(state, "running");
  return only && !second && !isInHandler() ? only.region : undefined;
}

/** Whether the try has timed out or failed, so that its values would mix with those of the next. */
const isAbandoned = (state: StepsState, region: Region): boolean =>
  region.isRetried === true ||
  (region.hasTimeout === true && !pendingOf(state, "running").some((one) => one.region === region));

/**
 * The stretch that is running, which follows the outcome `order`. After a snooze it is a new one,
 * as `snoozes` has changed. `isReplay` is false for what may be the callback of a running step.
 */
function stretchOf({ execution, loop, outcomes }: StepsState) {
  const order = loop.last?.position?.order ?? 0;
  const snoozes = stateOf(execution).job.snooze?.count ?? 0;
  const key = order + snoozes === 0 ? undefined : `${order}.${snoozes}`;
  const mayRepeat = loop.last === undefined || loop.last.isReplayed === true;
  const isReplay = mayRepeat && (loop.isReacting === true || outcomes.counts.running === 0);
  return { order, key, mayRepeat, isReplay };
}

/** The stored values of a stretch since its last reset. */
async function earlierValues(
  execution: Execution,
  journal: Journal,
  { mark, shown }: Source,
): Promise<readonly string[]> {
  const values: string[] = [];
  for (let after = journal.get(mark)?.value as number | undefined; after !== undefined;) {
    const from = after;
    const read = () => execution.runtime.store.streams.after(execution.record, from);
    const items = (await duringOutage(execution, read)).flatMap(itemsOf);
    for (const { number, step, key, item } of items) {
      if (number <= from || step !== undefined || key !== shown.key) continue;
      if (item === null) values.length = 0;
      else values.push(JSON.stringify(item));
    }
    after = items.at(-1)?.number;
  }
  return values;
}

/** Stores each batch together with the marks of the sources that begin in it. */
function saverOf(
  execution: Execution,
  journal: Journal,
  marks: Map<StreamSource, readonly [name: string, after: number]>,
): SaveBatch {
  const { store } = execution.runtime;
  return async (batch, sources) => {
    const [first, ...others] = [...new Set(sources)].filter((one) => marks.has(one));
    const saveMark = async (source: StreamSource, write?: WriteEntry): Promise<void> => {
      const [name, after] = marks.get(source) as readonly [string, number];
      await journal.save(name, JSON.stringify({ value: after }), {}, write);
      marks.delete(source);
    };
    await Promise.all(others.map((one) => saveMark(one)));
    if (first === undefined) return saveEntry(execution, batch);
    return saveMark(first, (job, mark) =>
      store.streams.append(job, [{ ...batch, at: mark.at }, mark]),
    );
  };
}
