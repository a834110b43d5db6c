import { mapOf, quote } from "@mesh/input";
import { rangeError, typeError, unknownJob } from "../model/errors.ts";
import { encodeOutcome, errorOf } from "../model/values.ts";
import type { Runtime } from "../runtime/context.ts";
import { mailboxOf } from "../stores/custom/mailbox.ts";
import { MAX_UNREAD } from "../stores/waits.ts";
import { check, keyName } from "../validation/input.ts";
import { type InNamespace, jobKey } from "./arguments.ts";

/** The options of `send`. */
export interface SendOptions extends InNamespace {
  /** The message exists only if this transaction commits. */
  readonly transaction?: unknown;
  /** A further message to this Job with the same name and key is dropped. */
  readonly idempotencyKey?: string | undefined;
}

/** The scheduler's method for messages to Jobs. */
export interface MessageCalls {
  /**
   * Stores a JSON value of at most 64 KiB for the Job's `receive`; `undefined` arrives as `null`.
   * Rejects if the Job is unknown, has finished or has 1000 unread messages, unless the
   * `idempotencyKey` repeats.
   */
  send(
    jobId: string,
    name: string,
    value: unknown,
    options?: SendOptions,
  ): Promise<{
    /** False if the `idempotencyKey` repeats. */
    readonly isNew: boolean;
    /**
     * Present only if the Job's last `receive` for this name had timed out or lost a race by then.
     * The message is stored all the same, and a later `receive` can read it.
     */
    readonly isLate?: true;
  }>;
}

/** A message becomes the result of a step, which has this limit too. */
const MAX_BYTES = 64 * 1024;

/** Takes the first three arguments of `send` as one, so that it can be bound to a transaction. */
export function sender(ready: (transaction?: unknown) => Promise<Runtime>) {
  return async (
    [id, name, given]: readonly [id: string, name: string, value: unknown],
    options?: SendOptions,
  ): ReturnType<MessageCalls["send"]> => {
    const job = jobKey("send", id, options);
    check({ name }, mapOf({ name: keyName }), "send received an invalid name");
    const notSent = `the message ${quote(name)} was not sent to ${id}`;
    const value = encodeOutcome(given ?? null, MAX_BYTES);
    const problem = value === "{}" ? "it is not JSON" : errorOf(value);
    if (problem?.includes("not JSON")) throw typeError("invalidArgument", `${notSent}: ${problem}`);
    if (problem) throw rangeError("limitExceeded", `${notSent}: ${problem}`);

    const { transaction, idempotencyKey } = options ?? {};
    const { store, newId } = await ready(transaction);
    const key = idempotencyKey ?? `\n${newId()}`;
    const { status, isLate } = await mailboxOf(store).send(job, { name, key, value }, transaction);
    if (status === "unknown") throw unknownJob(job);
    if (status === "finished") throw rangeError("conflict", `${notSent}: the Job has finished`);
    if (status !== "full") return { isNew: status === "sent", ...(isLate && { isLate }) };
    const limit = `a Job can have at most ${MAX_UNREAD} unread messages`;
    throw rangeError("limitExceeded", `${notSent}: ${limit}; send it once some were received`);
  };
}
