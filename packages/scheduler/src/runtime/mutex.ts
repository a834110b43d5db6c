/** Runs `body` after the calls before it have settled. `wait` may cut that wait short. */
export type Mutex = <T>(
  body: () => Promise<T>,
  wait?: (before: Promise<unknown>) => Promise<unknown>,
) => Promise<T>;

export function mutex(): Mutex {
  let last: Promise<unknown> = Promise.resolve();
  return (body, wait = (before) => before) => {
    const done = wait(last).then(body);
    last = done.catch(() => undefined);
    return done;
  };
}
