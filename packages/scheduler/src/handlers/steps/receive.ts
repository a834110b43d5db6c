import { type Instant, mapOf, quote } from "@mesh/input";
import { budgetOf } from "@mesh/jobs/internal";
import { decodeValue } from "../../model/encoding/decoder.ts";
import type { ReceiveOptions } from "../../model/handler-context.ts";
import { isTimeout, operationName } from "../../model/journal-entries.ts";
import { storedName } from "../../model/stored-names.ts";
import { parseStoredValue } from "../../model/values.ts";
import { NO_TIMEOUT } from "../../model/waits.ts";
import { rethrowUnstorable } from "../../stores/encoding-errors.ts";
import type { JobDataEntry } from "../../stores/job-data.ts";
import { deadlineNameOf, messagesByName, type OldestMessage } from "../../stores/waits.ts";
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
  /** The oldest unread message with this name, which must be among those of `ends`. */
  oldest(poll: Poll, name: string): Promise<OldestMessage | undefined>;
  /**
   * When each open `receive` stops waiting, by message name and then by the operation's stored
   * name.
   */
  readonly ends: Map<string, Map<string, Instant>>;
}

export function receiverOf(execution: Execution): Receiver {
  const ends: Receiver["ends"] = new Map();
  const current = perPoll(() => readOldest(execution, [...ends.keys()]));
  const oldest: Receiver["oldest"] = async (poll, name) =>
    (poll.snapshot?.messages.has(name) ? poll.snapshot.messages : await current(poll)).get(name);
  return { execution, oldest, ends };
}

async function readOldest(execution: Execution, names: readonly string[]) {
  const read = () => execution.runtime.store.waits.oldestMessages(execution.record, names);
  const refuse = rethrowUnstorable("the name of a message");
  return messagesByName(names, await duringOutage(execution, read).catch(refuse));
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
   * Says until when the Job waits for this message name, so that `send` can tell if one is late.
   */
  const deadline = (): JobDataEntry => {
    const at = ends.size === 0 ? NO_TIMEOUT : Math.max(...ends.values());
    return { kind: "outcome", name: deadlineNameOf(name), value: "{}", at };
  };
  const timeOut = async ({ end }: OperationControl): Promise<undefined> => {
    await journal.save(stored, "{}", { position: end() });
    ends.delete(stored);
    return undefined;
  };
  /** Undefined if the message is gone, because another worker has taken the Job over. */
  const jsonOf = async (message: OldestMessage): Promise<string | undefined> =>
    message.value ?? (await readOldest(execution, [name])).get(name)?.value;
  const read = async (message: OldestMessage, { end }: OperationControl): Promise<unknown> => {
    const position = end();
    const json = await jsonOf(message);
    for (const [other, at] of ends) if (other === stored || at === DROPPED) ends.delete(other);
    await journal.save(stored, json ?? "{}", { position }, async (job, step) =>
      json === undefined ? false : waits.markRead(job, [step, deadline()], message),
    );
    const value = parseStoredValue(json as string);
    return parse ? parse(value) : value;
  };
  /** The oldest unread message. Throws if the schema refuses it, which leaves it unread. */
  const checkedOldest = async (poll: Poll) => {
    const message = await receiver.oldest(poll, name);
    const json = message && parse && (await jsonOf(message));
    if (json) await parse(parseStoredValue(json));
    return message;
  };
  return {
    since,
    until,
    async check(poll) {
      const message = await checkedOldest(poll);
      // A message that is already there when the operation begins is in time, whatever its
      // timestamp.
      if (message && (message.sentAt < until || !hasWaited)) {
        const run = (control: OperationControl) => read(message, control);
        return { at: Math.min(message.sentAt, until), rank: message.rank, run };
      }
      if (until > poll.now) return { until, wait: { kind: "message", name, until } };
      return { at: until, rank: hasWaited ? RANK.first : RANK.last, run: timeOut };
    },
    async persist(endsAt, isKnown) {
      // A timeout of 0 never waits.
      if (endsAt === lastEnd || (due.isNew && until <= since)) return;
      lastEnd = endsAt;
      ends.set(stored, endsAt);
      // The store checks a watched Job when it begins to wait, so no message is missed.
      if (!hasWaited) await due.persist((job, entry) => waits.watch(job, [entry, deadline()]));
      else if (!isKnown) await saveEntry(execution, deadline());
      hasWaited = true;
    },
  };
}
