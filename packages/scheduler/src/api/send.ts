import { mapOf, quote } from "@mesh/input";
import { rangeError, typeError, unknownJob } from "../errors/errors.ts";
import type { MessageName, MessageValue } from "../model/contract.ts";
import type { Defined } from "../model/enqueued-job.ts";
import { operationName } from "../model/journal-entries.ts";
import { shortKey } from "../model/stored-names.ts";
import { describeRefusal, encodeOrRefuse, parseStoredValue } from "../model/values.ts";
import type { Runtime } from "../runtime/context.ts";
import { MAX_MESSAGE_BYTES, MAX_UNREAD } from "../stores/waits.ts";
import { check, keyName } from "../validation/input.ts";
import { checkMessage } from "../validation/schema.ts";
import { expectedWork, type InNamespace, jobKey } from "./arguments.ts";

/** The options of `send`. */
export interface SendOptions extends InNamespace {
  /** The message exists only if this transaction commits. */
  readonly transaction?: unknown;
  /** Only the `receive` with this key gets the message. Without it, any of that name can. */
  readonly key?: string | undefined;
  /** A further message to this Job with the same name, `key` and `idempotencyKey` is dropped. */
  readonly idempotencyKey?: string | undefined;
}

/** The scheduler's method for messages to Jobs. */
export interface MessageCalls {
  /** The same with the Job's definition, which types the message. Another Job is refused. */
  send<Work extends Defined | string, Name extends MessageName<Work>>(
    jobId: string,
    name: Name,
    value: NoInfer<MessageValue<Work, Name>>,
    options: SendOptions & { readonly work: Work },
  ): Promise<Sent>;
  /**
   * Stores a value of at most 64 KiB for the Job's `receive`; `undefined` arrives as `null`.
   * Rejects if the Job is unknown, has finished or has 1000 unread messages, unless the
   * `idempotencyKey` repeats. Also rejects a message that the Job's definition does not allow.
   */
  send(jobId: string, name: string, value: unknown, options?: SendOptions): Promise<Sent>;
}

/** The result of `send`. */
export interface Sent {
  /** False if the `idempotencyKey` repeats. */
  readonly isNew: boolean;
  /**
   * Present only if the `receive` with this `key` had timed out, lost a race or got another
   * message by then. Without a `key`, it refers to the last `receive` of this name, and a later one
   * can read the message.
   */
  readonly isLate?: true;
}

/** Takes the first three arguments of `send` as one, so that it can be bound to a transaction. */
export function sender(ready: (transaction?: unknown) => Promise<Runtime>) {
  return async (
    [id, name, given]: readonly [id: string, name: string, value: unknown],
    options?: SendOptions,
  ): Promise<Sent> => {
    const job = jobKey("send", id, options);
    check({ name }, mapOf({ name: keyName }), "send received an invalid name");
    const notSent = `the message ${quote(name)} was not sent to ${id}`;
    const value = encodeOrRefuse(given ?? null, { maxBytes: MAX_MESSAGE_BYTES });
    if (value === "{}")
      throw typeError("invalidArgument", `${notSent}: its toJSON returns nothing`);
    if (typeof value !== "string") {
      const text = `${notSent}: ${describeRefusal(value)}`;
      throw value.isTooLarge
        ? rangeError("limitExceeded", text)
        : typeError("invalidArgument", text);
    }

    const { transaction, key } = options ?? {};
    const runtime = await ready(transaction);
    const { store, newId, definitions } = runtime;
    const expected = expectedWork(definitions, options);
    if (expected !== undefined || definitions?.listsMessages()) {
      const [record] = await store.loadJobs([job], transaction);
      const work = record?.work ?? expected;
      const refuse = (why: string): Error => typeError("invalidArgument", `${notSent}: ${why}`);
      if (work !== (expected ?? work)) throw refuse(`it is a Job of ${work}, not of ${expected}`);
      if (work !== undefined) {
        const message = { work, name, value: parseStoredValue(value) };
        await checkMessage(definitions?.contractOf(work), message, refuse);
      }
    }
    const idempotencyKey = options?.idempotencyKey ?? `\n${newId()}`;
    const forCall =
      key === undefined ? {} : { key: shortKey(key), call: operationName("message", name, key) };
    const sent = { name, idempotencyKey, value, ...forCall };
    const { status, isLate } = await store.mailbox.send(job, sent, transaction);
    if (status === "unknown") throw unknownJob(job);
    if (status === "finished") throw rangeError("conflict", `${notSent}: the Job has finished`);
    if (status !== "full") return { isNew: status === "sent", ...(isLate && { isLate }) };
    const limit = `a Job can have at most ${MAX_UNREAD} unread messages`;
    throw rangeError("limitExceeded", `${notSent}: ${limit}; send it once some were received`);
  };
}
