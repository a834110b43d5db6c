// Code in a handler is recognized by a frame of its async stack trace, which costs only the code
// that asks. Before Node.js 24, an `AsyncLocalStorage` would slow every promise of the process.

const MAX_FRAMES = 200;

/**
 * Calls `run` below that frame. An async trace ends at a promise with several reactions, so code
 * that shares one calls this again. The name is a property's, which minifiers keep.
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

function innermostFrame(): string | undefined {
  const { stackTraceLimit, prepareStackTrace } = Error;
  // Unlike an assignment, this does not throw if `Error` is frozen.
  Reflect.set(Error, "stackTraceLimit", MAX_FRAMES);
  Reflect.set(Error, "prepareStackTrace", (_: Error, frames: NodeJS.CallSite[]) =>
    frames.map((frame) => frame.getFunctionName()).join(),
  );
  const { stack = "" } = new Error();
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  // A listener runs in a scope of its own, and no handler waits for it.
  return /asMeshHandler|asMeshStep|runInAsyncScope/.exec(stack)?.[0];
}
