import { mapOf, quote } from "@mesh/input";
import type { ReceiveOptions } from "../model/handler-context.ts";
import { decodeOutcome } from "../model/values.ts";
import { NO_TIMEOUT } from "../model/waits.ts";
import { turns } from "../runtime/turns.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import type { Message } from "../stores/waits.ts";
import { duration, durationMs } from "../validation/durations.ts";
import { anyValue, check } from "../validation/input.ts";
import { type AttemptHandle, asPermanent, SNOOZE } from "./attempt.ts";
import { duringOutage } from "./outage.ts";
import { checkStepName, type Steps, storedName } from "./steps.ts";
import type { Checked } from "./waits.ts";

type Receive = (name: string, options: ReceiveOptions) => Promise<Checked<unknown>>;

const optionsShape = /* @__PURE__ */ mapOf({ timeoutSeconds: duration }, { key: anyValue });

/** A step whose result is a message. Like a delay, its timeout is stored as a step of its own. */
export function receiverOf(handle: AttemptHandle, steps: Steps): Receive {
  /** Two calls at once would read the same message. */
  const inTurn = turns();
  const byKey = new Map<string, Promise<Checked<unknown>>>();
  return (name, options = {} as ReceiveOptions) => {
    checkStepName(name, options, "call of receive");
    const { key } = options;
    const stored = `${key === undefined ? name : storedName("key", name, key)} (message)`;
    const result =
      byKey.get(stored) ?? inTurn(() => receive(handle, steps, { name, stored, options }));
    if (key !== undefined) byKey.set(stored, result);
    return result;
  };
}

interface Call {
  readonly name: string;
  /** The name of its step. */
  readonly stored: string;
  readonly options: ReceiveOptions;
}

async function receive(
  handle: AttemptHandle,
  steps: Steps,
  { name, stored, options }: Call,
): Promise<Checked<unknown>> {
  const { store } = handle.runtime;
  const { waits, jobData } = partsOf(store);
  const dueName = storedName("due", stored);
  let message: Message | undefined;
  let until = NO_TIMEOUT;
  const begin = async (): Promise<Date> => {
    await duringOutage(handle, () => waits.watch(handle.attempt.record));
    return new Date(Math.min(store.now() + durationMs(options.timeoutSeconds), NO_TIMEOUT));
  };
  const read = async (isStored: (name: string) => boolean): Promise<unknown> => {
    if (!isStored(dueName)) {
      await asPermanent(`receive ${quote(name)}`, () =>
        check(options, optionsShape, "invalid options"),
      );
    }
    const { remoteClock } = store;
    if (remoteClock?.isStale()) await duringOutage(handle, () => remoteClock.refresh());
    // A timeout counts only if no message had come when it had passed.
    const readAt = store.now();
    message = await duringOutage(handle, () => waits.oldestUnread(handle.attempt.record, name));
    if (message) return decodeOutcome(message.value).value;
    if (!isStored(dueName) && options.timeoutSeconds <= 0) return undefined;
    until = Date.parse((await steps.runPlain(dueName, begin)) as string);
    return until <= readAt ? undefined : SNOOZE;
  };
  try {
    const value = await steps.runPlain(stored, read, (job, step) =>
      message ? waits.markRead(job, step, message) : jobData.writeStep(job, step),
    );
    return { value };
  } catch (error) {
    if (error !== SNOOZE) throw error;
    return { wait: { kind: "message", name, until }, until };
  }
}
