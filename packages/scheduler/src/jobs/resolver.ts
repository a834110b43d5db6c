// The pass that follows up on dependencies, notices and requests from SQL, after one probe for all.

import { partsOf } from "../compat/fallbacks.ts";
import { byKeyText } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Loop } from "../runtime/loop.ts";
import type { Rotation } from "../runtime/rotation.ts";
import { type InTurn, turns } from "../runtime/turns.ts";
import { internalOf, loadableBatches } from "../stores/internal.ts";
import { decideBlocked } from "./blocked-jobs.ts";
import { followNotices } from "./notices.ts";
import { convertPage } from "./requests.ts";

const PAGE = 500;

type PassState = "more" | "waiting" | "none";

/** A pass skips locked Jobs, so it must not overtake another one that is waking them. */
const passes = /* @__PURE__ */ new WeakMap<Runtime, InTurn>();

/**
 * Follows the notices, decides the Jobs of which a dependency has ended, and converts requests.
 * Returns `more` if it should run again now, and `waiting` if it may have skipped locked Jobs.
 */
export function resolveDependencies(runtime: Runtime): Promise<PassState> {
  const inTurn = passes.get(runtime) ?? turns();
  passes.set(runtime, inTurn);
  return inTurn(async () => {
    const state = await resolvePage(runtime);
    if (!internalOf(runtime.store).requests?.wereSeen()) return state;
    const left = await convertPage(runtime);
    // A message of the last page has added a notice.
    return state === "more" || left === "more" || left === "none" ? "more" : "waiting";
  });
}

async function resolvePage(runtime: Runtime): Promise<PassState> {
  const { store } = runtime;
  const { jobData } = partsOf(store);
  const found = await jobData.settle(PAGE);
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
/** For this long after a pass has found something, the next step of a tree is expected. */
const BUSY_MS = 1_000;
/** The wait for locked Jobs doubles up to this. */
export const LOCKED_POLL_MS = 1_000;

export interface Resolver extends Loop {
  /** Follows a change that is not known to need a pass, or that another worker follows. */
  noteChange(): void;
}

/**
 * Runs `resolveDependencies` when woken. In a rotation, notifications say when a pass is needed,
 * and other changes wait for this worker's next poll. Without one, each change starts a pass.
 * `onProgress` is for a worker that gets no notifications.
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
  // A notification is lost if its sender exits right after an earlier one, or its receiver dies.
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
