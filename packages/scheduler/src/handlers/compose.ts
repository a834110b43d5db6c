import type {
  Handler,
  JobContext,
  JobHandlers,
  Middleware,
  WorkDefinition,
} from "../worker/handler.ts";
import { TOOL_NAMES } from "../worker/handler.ts";
import { PermanentError } from "./permanent-error.ts";
import { parseInput } from "./schema.ts";
import { encodeOutcome } from "./values.ts";

/**
 * The encoded result for each token that a composed handler resolves to. A plain function can
 * resolve to anything, and this way its value is never touched.
 */
export const storedResults = /* @__PURE__ */ new WeakMap<object, string>();

/** One function that runs the middleware, outermost first, then checks the input and handles it. */
export function composeHandler(
  given: JobHandlers[string],
  shared: readonly Middleware[],
): Handler<unknown> {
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
  return async (context): Promise<object | undefined> => {
    // As own properties, they survive `{ ...context }`.
    if (!isPlain)
      for (const name of TOOL_NAMES) Reflect.set(context, name, Reflect.get(context, name));
    const value = await runFrom(0, context as JobContext);
    if (isPlain || value === undefined) return undefined;
    const token = {};
    storedResults.set(token, encodeOutcome(value));
    return token;
  };
}
