import type { Instant } from "@mesh/input";
import { isStoreError } from "../errors/errors.ts";
import { withError } from "../model/events.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { type Cancel, type Clock, systemClock } from "./clock.ts";
import type { WorkerRuntime } from "./context.ts";

/** A repeated pass, never run twice at a time. */
export interface Loop {
  /** Runs a pass soon; several calls before it starts are one. */
  wake(): void;
  /** No pass begins any more; settles when the last one is over. */
  stop(): Promise<void>;
}

/** The longest sleep between two passes, when nothing wakes the loop. */
const IDLE_MS = 10_000;
const RETRY_MS = 1_000;

/** Runs `pass` at once, when woken, and at the instant that the last pass returned. */
export function startLoop(
  runtime: Pick<WorkerRuntime, "store" | "emit" | "failing">,
  pass: () => Promise<Instant | undefined>,
  clock: Clock = systemClock,
  idleMs = IDLE_MS,
): Loop {
  const { now, clock: storeClock } = runtime.store;
  let isWanted = false;
  let isStopped = false;
  let running: Promise<void> | undefined;
  let cancelTimer: Cancel | undefined;

  const once = async (): Promise<Instant | undefined> => {
    try {
      if (storeClock.isStale()) await storeClock.refresh();
      const next = await pass();
      noteSuccess(runtime, pass);
      return next;
    } catch (error) {
      noteFailure(runtime, pass, error);
      return now() + RETRY_MS;
    }
  };
  const run = async (): Promise<void> => {
    while (isWanted && !isStopped) {
      // Yields to the event loop, which also merges the wake-ups of one tick.
      await clock.yield();
      isWanted = false;
      cancelTimer?.();
      const next = await once();
      if (isStopped) break;
      // Jitter keeps processes that started together from polling together.
      const idle = idleMs * (1 - clock.random() / 4);
      const wait = next === undefined ? idle : Math.min(Math.max(0, next - now()), idle);
      if (wait === 0) isWanted = true;
      else cancelTimer = clock.after(wait, wake);
    }
    running = undefined;
  };
  const wake = (): void => {
    isWanted = true;
    if (!isStopped) running ??= inNeutralContext(run);
  };
  wake();
  return {
    wake,
    async stop() {
      isStopped = true;
      cancelTimer?.();
      await running;
      runtime.failing.delete(pass);
    },
  };
}

type Reporter = Pick<WorkerRuntime, "store" | "emit" | "failing">;

/** The causes reported in the current outage, by the set of its failing passes. */
const reportedCodes = new WeakMap<Reporter["failing"], Set<string>>();

const recoveredAt = new WeakMap<Reporter["failing"], number>();
/** By then other processes have retried what the outage made fail. */
const RECOVERY_MS = 5_000;

/** Whether the store is failing, or was until a moment ago. */
export function isRecovering({ failing }: Reporter): boolean {
  return (
    failing.size > 0 || performance.now() < (recoveredAt.get(failing) ?? -Infinity) + RECOVERY_MS
  );
}

/** Emits one event for each distinct cause of an outage, however many passes fail. */
export function noteFailure(
  { store, emit, failing }: Reporter,
  pass: unknown,
  error: unknown,
): void {
  const codes = (failing.size > 0 && reportedCodes.get(failing)) || new Set<string>();
  reportedCodes.set(failing, codes);
  failing.add(pass);
  const code = isStoreError(error) ? error.code : "failed";
  if (codes.has(code)) return;
  codes.add(code);
  // Any other error is a bug here, and its stack is needed to find it.
  const message = isStoreError(error) ? error.message : String((error as Error)?.stack ?? error);
  emit(withError({ type: "store.unreachable", at: store.now(), code, message }, error));
}

/** Ends the outage when the last failing pass succeeds. */
export function noteSuccess({ store, emit, failing }: Reporter, pass: unknown): void {
  if (!failing.delete(pass) || failing.size > 0) return;
  recoveredAt.set(failing, performance.now());
  emit({ type: "store.reachable", at: store.now(), message: "the database can be reached again" });
}
