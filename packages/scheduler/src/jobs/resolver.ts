// Wakes waiting Jobs and unblocks dependents. The process that stores a child's or a dependency's
// end does that at once. Notifications cover writers without a worker, and polls cover crashes.

import { type Cancel, systemClock } from "../runtime/clock.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import type { Loop } from "../runtime/loop.ts";
import { type Mutex, mutex } from "../runtime/mutex.ts";
import type { Rotation } from "../runtime/rotation.ts";
import { hasWork, type PendingWork } from "../stores/wakes.ts";
import { followEdges } from "./blocked-jobs.ts";
import { followNotices } from "./notices.ts";

const MAX_NOTICE_PASSES = 100;

interface PassResult {
  /** Whether a Job may have become due or have ended. */
  readonly hasChanged: boolean;
  /** The work that is left. If nothing has changed, its Jobs are locked. */
  readonly left: PendingWork | undefined;
}

/**
 * Serializes each scheduler's passes. A pass skips locked Jobs, so it would miss the Jobs that a
 * concurrent pass is waking.
 */
const passes = /* @__PURE__ */ new WeakMap<WorkerRuntime, Mutex>();

/**
 * Wakes a page of Jobs whose wait is over, and unblocks or ends a page of Jobs whose dependencies
 * have ended. Without `expected`, it first asks the store which of the two has work.
 */
export function resolveDependencies(
  runtime: WorkerRuntime,
  expected?: PendingWork,
): Promise<PassResult> {
  const { wakes } = runtime.store;
  return mutexOf(runtime)(async () => {
    let work = expected ?? (await wakes.pending());
    let hasChanged = false;
    if (work.hasNotices) {
      const followed = await followNotices(runtime);
      hasChanged = followed.hasChanged;
      work = followed.left ?? (await wakes.pending());
    }
    if (work.hasEdges) {
      const followed = await followEdges(runtime);
      hasChanged ||= followed.hasChanged;
      work = followed.left;
    }
    return { hasChanged, left: hasWork(work) ? work : undefined };
  });
}

/**
 * Follows the notices until none is left, or for `MAX_NOTICE_PASSES` if other workers keep adding
 * them. Returns whether that may have woken or cancelled a Job.
 */
export function followAllNotices(runtime: WorkerRuntime): Promise<boolean> {
  return mutexOf(runtime)(async () => {
    for (let count = 0; count < MAX_NOTICE_PASSES; count += 1) {
      const { hasChanged, left } = await followNotices(runtime);
      if (!hasChanged || !left?.hasNotices) return hasChanged || count > 0;
    }
    return true;
  });
}

function mutexOf(runtime: WorkerRuntime): Mutex {
  const exclusively = passes.get(runtime) ?? mutex();
  passes.set(runtime, exclusively);
  return exclusively;
}

/** The first and the longest delay between passes while Jobs are locked. The delay doubles. */
const FIRST_RETRY_MS = 50;
export const LOCKED_POLL_MS = 1_000;
/** The delay of a poll by a worker that has no shifts. */
const POLL_MS = 250;

export interface Resolver extends Loop {
  /** Reports a change that may have left work, so that this worker's next poll looks for it. */
  noteChange(): void;
}

/**
 * Starts a loop that runs `resolveDependencies` when woken, and after each write of this process
 * that may have left work. `onProgress` tells a worker without notifications that Jobs may have
 * become due.
 */
export function startResolver(
  runtime: WorkerRuntime,
  { rotation, onProgress }: { readonly rotation: Rotation; readonly onProgress?: () => void },
): Resolver {
  const { now, wakes } = runtime.store;
  let expected: PendingWork | undefined;
  let retryMs = FIRST_RETRY_MS;
  let wantsPoll = false;
  let cancelPoll: Cancel | undefined;
  const expect = (work: PendingWork): void => {
    expected = {
      hasNotices: work.hasNotices || expected?.hasNotices === true,
      hasEdges: work.hasEdges || expected?.hasEdges === true,
    };
    loop.wake();
  };
  const loop = rotation.startUpkeep(async () => {
    const work = expected;
    expected = undefined;
    wantsPoll = false;
    const { hasChanged, left } = await resolveDependencies(runtime, work);
    if (hasChanged) onProgress?.();
    if (left === undefined) retryMs = FIRST_RETRY_MS;
    else if (hasChanged) expect(left);
    else if (retryMs >= LOCKED_POLL_MS && rotation.isShared) wantsPoll = true;
    else {
      const at = now() + retryMs;
      retryMs = Math.min(2 * retryMs, LOCKED_POLL_MS);
      return at;
    }
    return undefined;
  });
  const poll = (): void => {
    cancelPoll = undefined;
    if (wantsPoll) loop.wake();
  };
  const noteChange = (): void => {
    wantsPoll = true;
    if (!rotation.isShared) cancelPoll ??= systemClock.after(POLL_MS, poll);
  };
  // Polls cover lost notifications: a sender can exit before it sends one, and a receiver can die.
  rotation.onPoll(poll);
  runtime.watchers.add(noteChange);
  const unlisten = wakes.onWork(expect);
  return {
    wake: loop.wake,
    noteChange,
    stop() {
      runtime.watchers.delete(noteChange);
      unlisten();
      cancelPoll?.();
      return loop.stop();
    },
  };
}
