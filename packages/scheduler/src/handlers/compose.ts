import { PermanentError } from "../model/errors.ts";
import type {
  AnyHandler,
  Handler,
  JobContext,
  Middleware,
  WorkDefinition,
} from "../model/handler.ts";
import { parseInput } from "../validation/schema.ts";

const ofDefinitions = /* @__PURE__ */ new WeakSet<Handler>();

/** Whether the handler was composed from a definition, whose return value is the Job's result. */
export const isDefinition = (handler: Handler): boolean => ofDefinitions.has(handler);

/** One function that runs the middleware, outermost first, then checks the input and handles it. */
export function composeHandler(given: AnyHandler, shared: readonly Middleware[]): Handler<unknown> {
  const isPlain = typeof given === "function";
  if (isPlain && shared.length === 0) return given as Handler<unknown>;
  const definition: WorkDefinition = isPlain ? { handler: given } : given;
  const { input: schema, middleware = [] } = definition;
  const chain = [...shared, ...middleware];
  const handle = async (context: JobContext): Promise<unknown> => {
    if (schema !== undefined) {
      const input = await parseInput(schema, context, (message) => new PermanentError(message));
      Object.assign(context, { input });
    }
    return definition.handler(context);
  };
  const runFrom = async (index: number, context: JobContext): Promise<unknown> => {
    const wrap = chain[index];
    if (wrap === undefined) return handle(context);
    let inner: Promise<unknown> | undefined;
    let result: unknown;
    let isSettled = false;
    const own = await wrap(context, () => {
      if (inner !== undefined) throw new PermanentError("a middleware called next() twice");
      inner = runFrom(index + 1, context);
      const settle = (value?: unknown): void => {
        result = value;
        isSettled = true;
      };
      inner.then(settle, () => settle());
      return inner;
    });
    // A middleware that forgets to await or return `next()` loses neither the work nor its result.
    if (!isSettled) await inner;
    return own === undefined ? result : own;
  };
  const isDirect = schema === undefined && chain.length === 0;
  const composed: Handler<unknown> = (context) =>
    isDirect ? definition.handler(context as JobContext) : runFrom(0, context as JobContext);
  if (!isPlain) ofDefinitions.add(composed);
  return composed;
}
