// The copy of an error whose class is unknown must not silently fail an `instanceof` that the
// original passed. Only the tested class takes part in that operator, and every subclass of `Error`
// inherits from `Error`, so that is where the test can be seen. The test has its usual result,
// unless the copy's listener throws.

export type ErrorClass = abstract new (...values: never[]) => unknown;

const LISTENER = /* @__PURE__ */ Symbol.for("@mesh/scheduler/onInstanceTest");
/** The set of those who need the hook. It is kept on the hook, for other copies of this package. */
const HOLDERS = /* @__PURE__ */ Symbol.for("@mesh/scheduler/instanceTestHolders");

const released = /* @__PURE__ */ new WeakSet<object>();

/**
 * Calls `listener` with each subclass of `Error` for which `instance instanceof` is false, while
 * anything holds the hook.
 */
export function onInstanceTest(instance: object, listener: (type: ErrorClass) => void): void {
  Object.defineProperty(instance, LISTENER, { value: listener });
}

/** Defines the hook until `holder` is released, unless it has been already. */
export function holdInstanceTests(holder: object): void {
  if (released.has(holder)) return;
  if (!Object.hasOwn(Error, Symbol.hasInstance)) {
    const value = Object.assign(hasInstance, { [HOLDERS]: new Set() });
    Reflect.defineProperty(Error, Symbol.hasInstance, { value, configurable: true });
  }
  currentHolders()?.add(holder);
}

/**
 * The hook slows every failing `instanceof` of an error class, so the last holder removes it.
 * Returns whether `holder` was one.
 */
export function releaseInstanceTests(holder: object): boolean {
  released.add(holder);
  const holders = currentHolders();
  if (!holders?.delete(holder)) return false;
  if (holders.size === 0) Reflect.deleteProperty(Error, Symbol.hasInstance);
  return true;
}

const currentHolders = (): Set<object> | undefined =>
  Reflect.get(Error[Symbol.hasInstance], HOLDERS);

function hasInstance(this: ErrorClass, value: unknown): boolean {
  if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
  if (typeof value === "object" && value !== null)
    Object.getOwnPropertyDescriptor(value, LISTENER)?.value(this);
  return false;
}
