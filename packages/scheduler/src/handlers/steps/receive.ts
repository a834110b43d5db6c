import { type Instant, mapOf, quote } from "@mesh/input";
import { budgetOf } from "@mesh/jobs/internal";
import { decodeValue } from "../../model/encoder.ts";
import type { ReceiveOptions } from "../../model/handler-context.ts";
import { isTimeout, operationName } from "../../model/journal-entries.ts";
import { storedName } from "../../model/stored-names.ts";
import { parseStoredValue } from "../../model/values.ts";
import { NO_TIMEOUT } from "../../model/waits.ts";
import { deadlineNameOf, type Message } from "../../stores/waits.ts";
import { duration, durationMs } from "../../validation/durations.ts";
import { anyValue, check } from "../../validation/input.ts";
import { messageParser, type ParseMessage } from "../execution/contracts.ts";
import { asPermanent } from "../execution/errors.ts";
import { type Execution, stateOf } from "../execution/execution.ts";
import { currentTime, duringOutage } from "../execution/outage.ts";
import { dueTime, type Journal, saveEntry } from "./journal.ts";
import {
  type Condition,
  checkName,
  DROPPED,
  type Operation,
  type OperationControl,
  type Poll,
  perPoll,
  RANK,
} from "./operation.ts";

const optionsShape = /* @__PURE__ */ mapOf({ timeoutSeconds: duration }, { key: anyValue });

/** What the calls of `receive` in one execution of a handler share. */
export interface Receiver {
  readonly execution: Execution;
  /** The oldest unread message of each name. */
  oldest(poll: Poll): Promise<ReadonlyMap<string, { sentAt: Instant; rank: number }>>;
  /**
   * Makes the store request a check of this Job when it begins to wait, so no message is missed.
   */
  watch(): Promise<void>;
  /**
   * When each open `receive` stops waiting, by message name and then by the operation's stored
   * name.
   */
  readonly ends: Map<string, Map<string, Instant>>;
}

export function receiverOf(execution: Execution): Receiver {
  const { store } = execution.runtime;
  let isWatched = false;
  return {
    execution,
    oldest: perPoll(async () => {
      const all = await duringOutage(execution, () => store.mailbox.unread(execution.record));
      const ranked = all.map(({ name, sentAt }, rank) => [name, { sentAt, rank }] as const);
      return new Map(ranked.reverse());
    }),
    async watch() {
      if (isWatched) return;
      await duringOutage(execution, () => store.waits.watch(execution.record));
      isWatched = true;
    },
    ends: new Map(),
  };
}

/** An operation whose condition is a message or its timeout, whichever came first. */
export function receiveOperation(
  receiver: Receiver,
  name: string,
  options = {} as ReceiveOptions,
): Operation {
  checkName("call of receive", name, options);
  const { key } = options;
  const stored = operationName("message", name, key);
  const parse = messageParser(receiver.execution, name);
  return {
    kind: "message",
    name,
    key,
    stored,
    mayWait: true,
    async open(journal) {
      const entry = journal.get(stored);
      const hasTimedOut = entry !== undefined && isTimeout(stored, entry);
      const restartCount = entry?.position.timing?.restartCount ?? 0;
      const wasRetried = hasTimedOut && restartCount < budgetOf(stateOf(receiver.execution));
      if (entry && (!wasRetried || journal.isFinal(entry.position.order))) {
        const value = decodeValue(entry);
        const read = () => (parse && !hasTimedOut ? parse(value) : value);
        return { position: entry.position, read };
      }
      if (!journal.get(storedName("due", stored))) {
        const checkOptions = (): void => check(options, optionsShape, "invalid options");
        await asPermanent(`receive ${quote(name)}`, checkOptions);
      }
      const now = await currentTime(receiver.execution);
      const timedOutIn = entry && restartCount;
      return conditionOf(receiver, journal, { name, stored, options, now, parse, timedOutIn });
    },
  };
}

interface Receiving {
  readonly name: string;
  readonly stored: string;
  readonly options: ReceiveOptions;
  readonly now: Instant;
  readonly parse: ParseMessage | undefined;
  /** The `restartCount` of an earlier timeout, if a manual retry has opened the wait again. */
  readonly timedOutIn: number | undefined;
}

function conditionOf(receiver: Receiver, journal: Journal, given: Receiving): Condition {
  const { name, stored, options, now, parse, timedOutIn } = given;
  const { execution } = receiver;
  const { waits } = execution.runtime.store;
  const timeout = (): Instant => Math.min(now + durationMs(options.timeoutSeconds), NO_TIMEOUT);
  const due = dueTime(journal, stored, now, timeout, timedOutIn);
  const { at: until, since } = due;
  const ends = receiver.ends.get(name) ?? new Map<string, Instant>();
  receiver.ends.set(name, ends);
  let hasWaited = !due.isNew;
  let lastEnd: Instant | undefined;

  /**
   * Stores until when the Job waits for this message name, so that `send` can tell if one is late.
   */
  const publishDeadline = (): Promise<void> => {
    const at = ends.size === 0 ? NO_TIMEOUT : Math.max(...ends.values());
    return saveEntry(execution, { kind: "outcome", name: deadlineNameOf(name), value: "{}", at });
  };
  const timeOut = async ({ end }: OperationControl): Promise<undefined> => {
    await journal.save(stored, "{}", { position: end() });
    ends.delete(stored);
    return undefined;
  };
  const readOldest = (): Promise<Message | undefined> =>
    duringOutage(execution, () => waits.oldestUnread(execution.record, name));
  const read = async ({ end }: OperationControl): Promise<unknown> => {
    const position = end();
    const message = await readOldest();
    // If the message is gone, another worker has taken the Job over, so make the write fail.
    await journal.save(stored, message?.value ?? "{}", { position }, (job, step) =>
      message ? waits.markRead(job, step, message) : Promise.resolve(false),
    );
    for (const [other, at] of ends) if (other === stored || at === DROPPED) ends.delete(other);
    await publishDeadline();
    const value = parseStoredValue((message as Message).value);
    return parse ? parse(value) : value;
  };
  /** The oldest unread message. Throws if the schema refuses it, which leaves it unread. */
  const checkedOldest = async (poll: Poll) => {
    const found = (await receiver.oldest(poll)).get(name);
    const message = found && parse && (await readOldest());
    if (message) await parse(parseStoredValue(message.value));
    return found;
  };
  return {
    since,
    until,
    async check(poll) {
      const message = await checkedOldest(poll);
      // A message that is already there when the operation begins is in time, whatever its
      // timestamp.
      if (message && (message.sentAt < until || !hasWaited)) {
        return { at: Math.min(message.sentAt, until), rank: message.rank, run: read };
      }
      if (until > poll.now) return { until, wait: { kind: "message", name, until } };
      return { at: until, rank: hasWaited ? RANK.first : RANK.last, run: timeOut };
    },
    async persist(endsAt, isKnown) {
      // A timeout of 0 never waits.
      if (endsAt === lastEnd || (due.isNew && until <= since)) return;
      const hasChanged = !hasWaited || !isKnown;
      lastEnd = endsAt;
      ends.set(stored, endsAt);
      if (!hasWaited) await receiver.watch();
      await due.persist();
      hasWaited = true;
      if (hasChanged) await publishDeadline();
    },
  };
}
