// The background pass that resolves dependencies and wakes waiting Jobs. One query tells whether
// either has work.

import { byKeyText } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Loop } from "../runtime/loop.ts";
import { type Mutex, mutex } from "../runtime/mutex.ts";
import type { Rotation } from "../runtime/rotation.ts";
import { loadableBatches } from "../stores/batches.ts";
import { decideBlocked } from "./blocked-jobs.ts";
import { followNotices } from "./notices.ts";

const PAGE = 500;
const MAX_NOTICE_PASSES = 100;

type PassState = "more" | "waiting" | "none";

/**
 * Serializes each scheduler's passes. A pass skips locked Jobs, so it would miss the Jobs that a
 * concurrent pass is waking.
 */
const passes = /* @__PURE__ */ new WeakMap<Runtime, Mutex>();

/**
 * Wakes Jobs whose wait is over, and unblocks or ends Jobs whose dependencies have ended. Returns
 * `more` if it should run again now, and `waiting` if it may have skipped locked Jobs.
 */
export function resolveDependencies(runtime: Runtime): Promise<PassState> {
  return mutexOf(runtime)(() => resolvePage(runtime));
}

/**
 * Follows the notices until none is left, or for `MAX_NOTICE_PASSES` if other workers keep adding
 * them. Returns whether that may have woken or cancelled a Job.
 */
export function followAllNotices(runtime: Runtime): Promise<boolean> {
  return mutexOf(runtime)(async () => {
    let count = 0;
    while (count < MAX_NOTICE_PASSES && (await followNotices(runtime))) count += 1;
    return count > 0;
  });
}

function mutexOf(runtime: Runtime): Mutex {
  const exclusively = passes.get(runtime) ?? mutex();
  passes.set(runtime, exclusively);
  return exclusively;
}

async function resolvePage(runtime: Runtime): Promise<PassState> {
  const { store } = runtime;
  const found = await store.jobData.settle(PAGE);
  if (found === undefined) return "none";
  const { settled, hasNotices } = found;
  const hasMore = (hasNotices && (await followNotices(runtime))) || found.hasMore;
  if (settled.length === 0) return hasMore ? "more" : "waiting";
  for (const edges of await loadableBatches(store, settled)) {
    await decideBlocked(runtime, await store.loadJobs([...byKeyText(edges).values()]), edges);
  }
  return "more";
}

/** The least time between two passes, so that a stream of completions costs few queries. */
const PAUSE_MS = { more: 10, waiting: 25, none: 250 };
/**
 * For this long after a pass has found work, passes may follow quickly, because the next Job of a
 * workflow is likely to end soon.
 */
const BUSY_MS = 1_000;
/** The longest delay between passes while Jobs are locked. The delay doubles up to this. */
export const LOCKED_POLL_MS = 1_000;

export interface Resolver extends Loop {
  /**
   * Reports a change that may need a pass. If workers work in shifts, the pass waits for this
   * worker's next poll, and otherwise it starts at once.
   */
  noteChange(): void;
}

/**
 * Starts a loop that runs `resolveDependencies` when woken. If workers work in shifts (a rotation),
 * notifications wake it, and other changes wait for this worker's next poll. Otherwise each change
 * wakes it. `onProgress` tells a worker without notifications that Jobs may have become due.
 */
export function startResolver(
  runtime: Runtime,
  { rotation, onProgress }: { readonly rotation: Rotation; readonly onProgress?: () => void },
): Resolver {
  const { now } = runtime.store;
  let notBefore = 0;
  let busyUntil = 0;
  let lockedMs = PAUSE_MS.waiting;
  let isWanted = false;
  let wantsPoll = false;
  const loop = rotation.startUpkeep(async () => {
    if (performance.now() < notBefore) return now() + Math.ceil(notBefore - performance.now());
    isWanted = false;
    wantsPoll = false;
    const state = await resolveDependencies(runtime);
    if (state === "more") onProgress?.();
    if (state !== "none") busyUntil = performance.now() + BUSY_MS;
    const isBusy = state === "none" && (rotation.isShared || performance.now() < busyUntil);
    notBefore = performance.now() + PAUSE_MS[isBusy ? "waiting" : state];
    if (state === "none") lockedMs = PAUSE_MS.waiting;
    if (state !== "waiting") return state === "more" ? now() : undefined;
    lockedMs = Math.min(2 * lockedMs, LOCKED_POLL_MS);
    if (lockedMs < LOCKED_POLL_MS || !rotation.isShared) return now() + lockedMs;
    wantsPoll = true;
    return undefined;
  });
  const wake = (): void => {
    if (!isWanted) loop.wake();
    isWanted = true;
  };
  const noteChange = (): void => {
    if (rotation.isShared) wantsPoll = true;
    else wake();
  };
  // Polls cover lost notifications: a sender can exit before it sends one, and a receiver can die.
  rotation.onPoll(() => wantsPoll && wake());
  runtime.watchers.add(noteChange);
  return {
    wake,
    noteChange,
    stop() {
      runtime.watchers.delete(noteChange);
      return loop.stop();
    },
  };
}
