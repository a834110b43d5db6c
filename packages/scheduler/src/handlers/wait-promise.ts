// A wait that is not over rejects, which ends its attempt. That must not happen before the handler
// awaits it, nor after it has lost a `Promise.race`. So its promise reports how it is used, through
// two steps that the language specifies: `await` reads the `constructor` of a promise, and
// `Promise.race` passes the same two built-in functions to the `then` of each member.

/** The members of one `Promise.race`, in their order. */
export type Race<Member> = readonly Member[];

interface Source<T, Member> {
  readonly member: Member;
  /** Called synchronously by the code that awaits the promise or chains to it. */
  onUse(): void;
  /** Called at most once, when the value is needed. */
  result(): Promise<T>;
  hasLost(race: Race<Member>): Promise<boolean>;
}

type Callback = ((value: never) => unknown) | null | undefined;

const races = /* @__PURE__ */ new WeakMap<
  object,
  { readonly reject: object; readonly members: unknown[] }
>();

/** `isRacing` is true for a microtask after the promise, or one chained to it, joins a race. */
export function waitPromise<T, Member>(
  source: Source<T, Member>,
): { readonly promise: Promise<T>; isRacing(): boolean } {
  let joined: Race<Member> = [];
  const isRacing = (): boolean => joined.length > 1;
  const join = async (
    resolve: object,
    reject: object,
    value: () => Promise<unknown>,
  ): Promise<unknown> => {
    // `Promise.any` shares only the first of the two.
    if (races.get(resolve)?.reject !== reject) races.set(resolve, { reject, members: [] });
    const race = races.get(resolve)?.members as Member[];
    race.push(source.member);
    if (!isRacing()) joined = race;
    await undefined;
    queueMicrotask(() => {
      joined = [];
    });
    return race.length > 1 && (await source.hasLost(race)) ? new Promise(() => {}) : value();
  };
  const promiseOf = (value: () => Promise<unknown>, startsNow: boolean): Promise<unknown> => {
    let start = (): void => {};
    const promise = new Promise((resolve) => {
      start = () => {
        source.onUse();
        queueMicrotask(() => isRacing() || resolve(value()));
      };
    });
    promise.catch(() => {});
    if (startsNow) start();
    const chain = (add: (first: Promise<unknown>) => Promise<unknown>): Promise<unknown> => {
      const next = lazily(() => add(value()));
      return promiseOf(next, true);
    };
    const prototype = {
      // biome-ignore lint/suspicious/noThenProperty: it overrides that of a promise
      then(onValue: Callback, onError: Callback): Promise<unknown> {
        const add = (first: Promise<unknown>) => first.then(onValue as never, onError as never);
        return isBuiltIn(onValue) && isBuiltIn(onError)
          ? add(join(onValue, onError, value))
          : chain(add);
      },
      // The inherited one would pass built-in functions to `then`.
      finally: (onEnd: () => void): Promise<unknown> => chain((first) => first.finally(onEnd)),
      get constructor(): PromiseConstructor {
        start();
        return Promise;
      },
    };
    return Object.setPrototypeOf(promise, Object.setPrototypeOf(prototype, Promise.prototype));
  };
  return { promise: promiseOf(lazily(source.result), false) as Promise<T>, isRacing };
}

const isBuiltIn = (callback: Callback): callback is NonNullable<Callback> =>
  callback?.name === "" && String(callback).includes("[native code]");

/** Calls `start` on the first call, and returns the same promise each time. */
export function lazily<T>(start: () => Promise<T>): () => Promise<T> {
  let promise: Promise<T> | undefined;
  return () => {
    promise ??= start();
    return promise;
  };
}
