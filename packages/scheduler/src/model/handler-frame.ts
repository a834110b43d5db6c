// Code that a handler awaits is recognized by a frame of its async stack trace, which costs only
// the code that asks. An `AsyncLocalStorage` cannot replace this: it tells who started the code,
// and not who still awaits it, so a function that has lost a race would count as the handler.

const MAX_FRAMES = 200;

/**
 * Each calls `run` below such a frame. An async trace ends at a promise with several reactions, so
 * code that shares one calls this again. The names are those of properties, which minifiers keep.
 */
export const { asMeshHandler, asMeshStep } = {
  async asMeshHandler(run: () => unknown): Promise<unknown> {
    return await run();
  },
  async asMeshStep(run: () => unknown): Promise<unknown> {
    return await run();
  },
};

/** Whether a handler has called, or awaits, the running code. False if the trace does not tell. */
export const isInHandler = (): boolean => innermostFrame()?.startsWith("asMesh") === true;

/** The same for the function of a step. */
export const isInStep = (): boolean => innermostFrame() === "asMeshStep";

/** A listener runs in a scope of its own, and no handler waits for it. */
const FRAME_NAMES = ["asMeshHandler", "asMeshStep", "runInAsyncScope"];

function innermostFrame(): string | undefined {
  return framesBelow(innermostFrame, MAX_FRAMES)
    .map((frame) => frame.getFunctionName() ?? "")
    .find((name) => FRAME_NAMES.includes(name));
}

/** The callers of the running function `top`, innermost first. Empty if the engine hides them. */
export function framesBelow(
  top: (...values: never[]) => unknown,
  limit: number,
): readonly NodeJS.CallSite[] {
  const { stackTraceLimit, prepareStackTrace } = Error;
  // Unlike an assignment, this does not throw if `Error` is frozen.
  Reflect.set(Error, "stackTraceLimit", limit);
  Reflect.set(Error, "prepareStackTrace", (_: Error, frames: NodeJS.CallSite[]) => frames);
  const holder: { stack?: unknown } = {};
  Error.captureStackTrace(holder, top);
  const { stack } = holder;
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  return Array.isArray(stack) ? stack : [];
}
