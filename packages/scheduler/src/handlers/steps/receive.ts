import { type Instant, mapOf, quote } from "@mesh/input";
import { budgetOf } from "@mesh/jobs/internal";
import { decodeValue } from "../../model/encoding/decoder.ts";
import type { ReceiveOptions } from "../../model/handler-context.ts";
import { isTimeout, operationName } from "../../model/journal-entries.ts";
import { shortKey, storedName } from "../../model/stored-names.ts";
import { parseStoredValue } from "../../model/values.ts";
import { type Address, NO_TIMEOUT } from "../../model/waits.ts";
import { rethrowUnstorable } from "../../stores/encoding-errors.ts";
import type { JobDataEntry } from "../../stores/job-data.ts";
import {
  type AwaitedFacts,
  channelOf,
  channelsFor,
  deadlineNameOf,
  messagesByChannel,
  type OldestMessage,
} from "../../stores/waits.ts";
import { duration, durationMs } from "../../validation/durations.ts";
import { anyValue, check } from "../../validation/input.ts";
import { messageParser, type ParseMessage } from "../execution/contracts.ts";
import { asPermanent } from "../execution/errors.ts";
import { type Execution, stateOf } from "../execution/execution.ts";
import { currentTime, duringOutage } from "../execution/outage.ts";
import { dueTime, type Journal, saveEntry, type WriteEntry } from "./journal.ts";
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
  /** The oldest unread message that the `receive` with this name and key can take. */
  oldest(poll: Poll, address: Address): Promise<OldestMessage | undefined>;
  /** The channels that a poll reads in one statement. */
  readonly polled: Set<string>;
  /**
   * When each open `receive` stops waiting, by message name and then by the operation's stored
   * name.
   */
  readonly ends: Map<string, Map<string, Instant>>;
}

export function receiverOf(execution: Execution): Receiver {
  const ends: Receiver["ends"] = new Map();
  const polled = new Set<string>();
  const current = perPoll(() => readOldest(execution, [...polled]));
  const oldest: Receiver["oldest"] = async (poll, address) => {
    const channels = channelsFor(address);
    const covers = (messages: AwaitedFacts["messages"]) => channels.every((c) => messages.has(c));
    let messages = poll.snapshot?.messages;
    if (!messages || !covers(messages)) messages = await current(poll);
    // A call that has lost a race is no longer polled, but the handler can await it again.
    if (!covers(messages)) messages = await readOldest(execution, channels);
    const found = channels.flatMap((channel) => messages.get(channel) ?? []);
    return found.sort((a, b) => a.rank - b.rank)[0];
  };
  return { execution, oldest, polled, ends };
}

async function readOldest(execution: Execution, channels: readonly string[]) {
  const read = () => execution.runtime.store.waits.oldestMessages(execution.record, channels);
  const refuse = rethrowUnstorable("the name or key of a message");
  return messagesByChannel(channels, await duringOutage(execution, read).catch(refuse));
}

/** An operation whose condition is a message or its timeout, whichever came first. */
export function receiveOperation(
  currentReceiver: () => Receiver,
  name: string,
  options = {} as ReceiveOptions,
): Operation {
  checkName("call of receive", name, options);
  const { key } = options;
  const stored = operationName("message", name, key);
  const parse = messageParser(currentReceiver().execution, name);
  return {
    kind: "message",
    name,
    key,
    stored,
    mayWait: true,
    async open(journal) {
      const receiver = currentReceiver();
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
  const key = options.key && shortKey(options.key);
  const address = { name, key };
  for (const channel of channelsFor(address)) receiver.polled.add(channel);
  let hasWaited = !due.isNew;
  let lastEnd: Instant | undefined;

  /** Says until when the Job waits for this name, and when this call ends if it has a key. */
  const deadlines = (endsAt: Instant): readonly [JobDataEntry, ...JobDataEntry[]] => [
    deadlineOf({ name }, ends.size === 0 ? NO_TIMEOUT : Math.max(...ends.values())),
    ...(key === undefined ? [] : [deadlineOf(address, endsAt)]),
  ];
  const stopPolling = (): void => {
    if (key !== undefined) receiver.polled.delete(channelOf(address));
  };
  const timeOut = async ({ end }: OperationControl): Promise<undefined> => {
    // A call that has not waited has stored no deadline yet.
    const withDeadline: WriteEntry = (job, step) =>
      waits.writeEntries(job, [step, deadlineOf(address, until)]);
    const write = key === undefined || hasWaited ? undefined : withDeadline;
    await journal.save(stored, "{}", { position: end() }, write);
    ends.delete(stored);
    stopPolling();
    return undefined;
  };
  /** Undefined if the message is gone, because another worker has taken the Job over. */
  const jsonOf = async (message: OldestMessage): Promise<string | undefined> => {
    const channel = channelOf(message);
    return message.value ?? (await readOldest(execution, [channel])).get(channel)?.value;
  };
  const read = async (message: OldestMessage, { end }: OperationControl): Promise<unknown> => {
    const position = end();
    const json = await jsonOf(message);
    for (const [other, at] of ends) if (other === stored || at === DROPPED) ends.delete(other);
    await journal.save(stored, json ?? "{}", { position }, async (job, step) =>
      json === undefined ? false : waits.markRead(job, [step, ...deadlines(DROPPED)], message),
    );
    stopPolling();
    const value = parseStoredValue(json as string);
    return parse ? parse(value) : value;
  };
  /** The oldest unread message. Throws if the schema refuses it, which leaves it unread. */
  const checkedOldest = async (poll: Poll) => {
    const message = await receiver.oldest(poll, address);
    const json = message && parse && (await jsonOf(message));
    if (json) await parse(parseStoredValue(json), message.key);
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
      if (until > poll.now)
        return { until, wait: { kind: "message", name, key: key ?? null, until } };
      return { at: until, rank: hasWaited ? RANK.first : RANK.last, run: timeOut };
    },
    async persist(endsAt, isKnown) {
      // A timeout of 0 never waits.
      if (endsAt === lastEnd || (due.isNew && until <= since)) return;
      lastEnd = endsAt;
      ends.set(stored, endsAt);
      if (endsAt === DROPPED) stopPolling();
      // The store checks a watched Job when it begins to wait, so no message is missed.
      const entries = deadlines(endsAt);
      if (!hasWaited) await due.persist((job, entry) => waits.watch(job, [entry, ...entries]));
      else if (!isKnown) {
        const writeBoth: WriteEntry = (job) => waits.writeEntries(job, entries);
        await saveEntry(execution, entries[0], key === undefined ? undefined : writeBoth);
      }
      hasWaited = true;
    },
  };
}

/** The entry from which `send` tells whether a message to this address is late. */
function deadlineOf(address: Address, at: Instant): JobDataEntry {
  return { kind: "outcome", name: deadlineNameOf(channelOf(address)), value: "{}", at };
}
