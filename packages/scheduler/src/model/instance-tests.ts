// The copy of an error whose class is unknown must not silently fail an `instanceof` that the
// original passed. Only the tested class takes part in that operator, and every subclass of `Error`
// inherits from `Error`, so that is where the test can be seen. The test has its usual result,
// unless the copy's listener throws.

export type ErrorClass = abstract new (...values: never[]) => unknown;

const LISTENER = /* @__PURE__ */ Symbol.for("@mesh/scheduler/onInstanceTest");

/** Calls `listener` with each subclass of `Error` for which `instance instanceof` is false. */
export function onInstanceTest(instance: object, listener: (type: ErrorClass) => void): void {
  Object.defineProperty(instance, LISTENER, { value: listener });
  if (Object.hasOwn(Error, Symbol.hasInstance)) return;
  Reflect.defineProperty(Error, Symbol.hasInstance, { value: hasInstance, configurable: true });
}

function hasInstance(this: ErrorClass, value: unknown): boolean {
  if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
  if (typeof value === "object" && value !== null)
    Object.getOwnPropertyDescriptor(value, LISTENER)?.value(this);
  return false;
}
