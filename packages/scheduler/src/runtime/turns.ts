/** Runs `work` after the calls before it have settled. `wait` may cut that wait short. */
export type InTurn = <T>(
  work: () => Promise<T>,
  wait?: (before: Promise<unknown>) => Promise<unknown>,
) => Promise<T>;

export function turns(): InTurn {
  let last: Promise<unknown> = Promise.resolve();
  return (work, wait = (before) => before) => {
    const done = wait(last).then(work);
    last = done.catch(() => undefined);
    return done;
  };
}
