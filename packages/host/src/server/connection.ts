import {
  HEARTBEAT_MS,
  type HeartbeatRequest,
  isApiError,
  isLinkError,
  type Lease,
  type PollRequest,
  UNENFORCED_LABEL,
} from "@mesh/protocol";
import { messageOf } from "../engine/errors.ts";
import type { Grant } from "../journal/journal.ts";
import { backoffMs, pause } from "../runtime/clock.ts";
import type { WakeSignal } from "../runtime/wake-signal.ts";
import type { LinkContext } from "./context.ts";
import { createOutbox, createOutputBox, type Outbox } from "./outbox.ts";

/** The connection to the server, with retries. Nothing else on the host waits for it. */
export interface Link {
  /** Runs until the signal aborts; never rejects. It asks for work once `begun` resolves. */
  run(begun: Promise<void>): Promise<void>;
  /** Sends what is left, once, as the last step of a shutdown. */
  flush(): Promise<void>;
}

/** Longest pause between two tries of a call that the server refuses. */
const LONGEST_PAUSE_MS = 30_000;
/** The same for heartbeats, and in an outage: after it, schedules wait only briefly for reports. */
const LONGEST_URGENT_PAUSE_MS = 2_000;
/** How long before a persisting error is logged again. */
const LOG_AGAIN_MS = 600_000;
/** A lease below this could not be renewed in time; one above it would outlive any outage. */
const LEAST_LEASE_SECONDS = 1;
const MOST_LEASE_SECONDS = 86_400;
/** How often the node requests its full state, in case it or the server has missed something. */
const WHOLE_EVERY_MS = 60_000;
/** The protocol allows no more in one poll; the server names the others again. */
const MOST_STOPPING = 1000;
/** The protocol allows no more in a registration or a heartbeat. */
const MOST_TASKS = 10_000;
/** The least wait for a deadline. The elapsed time advances in steps, so a wait can end early. */
const LEAST_WAIT_MS = 20;
/** A heartbeat that is this late shows that the agent was frozen. The next follows as soon. */
const LATE_MS = 1000;
/** The pause before the server is asked again for what could not be accepted. */
const NOT_TAKEN_MS = 1000;
/** A poll normally waits for a change. If many in a row return at once, polling slows down. */
const QUICK_MS = 1000;
const MAX_QUICK_POLLS = 20;
const SLOW_DOWN_MS = 100;

export function createLink(context: LinkContext): Link {
  const { client, heartbeats } = context;
  const session: Session = { wholeAt: undefined, registered: false, quickPolls: 0 };
  const [outbox, outputBox] = [createOutbox(context), createOutputBox(context)];
  const empty = async (box: Outbox): Promise<void> => {
    if ((await box.send()) === 0) await box.wait();
  };
  return {
    flush: async () => {
      const sendOutput = async (): Promise<void> => {
        while ((await outputBox.send()) > 0);
      };
      await sendOutput().catch(() => undefined);
      await outbox.send();
      await client.heartbeat(heartbeatOf(context));
    },
    run: async (begun) => {
      // Nothing else is asked of the server before it knows the node.
      await repeat(
        context,
        "register",
        () => register(context, session),
        () => session.registered,
      );
      await Promise.all([
        repeat(context, "heartbeat", () => beat(context, session, heartbeats)),
        begun.then(() => repeat(context, "poll", () => poll(context, session))),
        repeat(context, "report", () => empty(outbox)),
        repeat(context, "output", () => empty(outputBox)),
      ]);
    },
  };
}

interface Session {
  /**
   * The elapsed time at which the last full response was requested. `undefined` if there was none,
   * or if a later response was lost.
   */
  wholeAt: number | undefined;
  /** The `nodesVersion` of that response. */
  nodesVersion?: number | undefined;
  registered: boolean;
  /** The value of `UNENFORCED_LABEL` in the last registration. */
  unenforced?: string;
  /** The elapsed time at which the next heartbeat is due. */
  beatDueAt?: number | undefined;
  /** Polls in a row that returned at once. */
  quickPolls: number;
}

async function register(context: LinkContext, session: Session): Promise<void> {
  const { client, registration, journal, clock, onLease, log } = context;
  const sentAt = clock.elapsed();
  const started = journal.tasks().filter(({ phase }) => phase !== "starting");
  const startedTasks = started.slice(0, MOST_TASKS).map(({ taskId }) => taskId);
  const unenforced = context.unenforced().join();
  const labels = { ...registration.labels, ...(unenforced && { [UNENFORCED_LABEL]: unenforced }) };
  const response = await client.register({ ...registration, labels, startedTasks });
  const grant = grantOf(response, sentAt);
  context.serverClock.set(serverTimeOf(response), sentAt);
  session.registered = true;
  session.unenforced = unenforced;
  log.info({ leaseSeconds: grant.leaseSeconds }, "registered");
  onLease(grant);
}

async function beat(context: LinkContext, session: Session, wake: WakeSignal): Promise<void> {
  const { client, clock, serverClock, signal, onLease } = context;
  const isOutdated = session.unenforced !== context.unenforced().join();
  if (!session.registered || isOutdated) await register(context, session);
  // An agent that was frozen has yet to learn which containers have exited meanwhile.
  const mayHaveFrozen = clock.elapsed() > (session.beatDueAt ?? Infinity) + LATE_MS;
  session.beatDueAt = undefined;
  const request = heartbeatOf(context, mayHaveFrozen);
  const sentAt = clock.elapsed();
  const response = await client.heartbeat(request).catch((error: unknown) => {
    // A server that does not know the node or this agent any more needs a new registration.
    if (isApiError(error) && error.status === 404) session.registered = false;
    throw error;
  });
  const grant = grantOf(response, sentAt);
  serverClock.set(serverTimeOf(response), sentAt);
  onLease(grant);
  context.deletions.take(response.deleteClaims ?? []);
  context.onOpenRuns(response.openRuns ?? []);
  for (const runId of response.cancelRuns ?? []) context.onCancel(runId);
  const { nextDeadlineAt = Infinity } = response;
  const leftMs = mayHaveFrozen ? LATE_MS : nextDeadlineAt - (serverClock.now() ?? 0);
  const deadlineMs = Math.max(LEAST_WAIT_MS, leftMs);
  const withinMs = Math.min((grant.leaseSeconds * 1000) / 4, HEARTBEAT_MS, deadlineMs);
  // The heartbeat after a late one counts, or an overloaded agent would never meet a deadline.
  if (!mayHaveFrozen) session.beatDueAt = clock.elapsed() + withinMs;
  await wake.wait(signal, { clock, withinMs });
}

function heartbeatOf(context: LinkContext, isUnsure = false): HeartbeatRequest {
  const { node, agentId } = context.registration;
  const deletedClaims = context.deletions.results();
  const serverTime = context.serverClock.now();
  const ending = isUnsure ? context.journal.tasks().map(({ taskId }) => taskId) : context.ending();
  return {
    node,
    agentId,
    status: context.status(),
    ...(deletedClaims === undefined ? {} : { deletedClaims }),
    ...(serverTime && { serverTime, endingTasks: ending.slice(0, MOST_TASKS) }),
  };
}

async function poll(context: LinkContext, session: Session): Promise<void> {
  const { client, registration, clock, signal, generation, stopping, onPoll } = context;
  const askedAt = clock.elapsed();
  const { wholeAt } = session;
  const isCurrent = wholeAt !== undefined && askedAt - wholeAt < WHOLE_EVERY_MS;
  const secretsRevision = context.secretsRevision();
  // Whatever goes wrong from here on, the next poll asks for everything.
  session.wholeAt = undefined;
  const response = await client.poll(
    {
      node: registration.node,
      agentId: registration.agentId,
      generation: generation(),
      ...(isCurrent
        ? { isCurrent }
        : { modules: context.modules(), ...liveTasksOf(context, session) }),
      nodesVersion: session.nodesVersion,
      stopping: stopping().slice(0, MOST_STOPPING),
      ...(secretsRevision === undefined ? {} : { secretsRevision }),
    },
    { signal },
  );
  if (signal.aborted) return;
  if (!onPoll(response)) return pause(clock, NOT_TAKEN_MS, signal);
  const { isWhole, nodesVersion = session.nodesVersion } = response;
  if (isWhole) Object.assign(session, { wholeAt: askedAt, nodesVersion });
  else if (nodesVersion === session.nodesVersion) session.wholeAt = wholeAt;
  session.quickPolls = clock.elapsed() - askedAt < QUICK_MS ? session.quickPolls + 1 : 0;
  if (session.quickPolls > MAX_QUICK_POLLS) await pause(clock, SLOW_DOWN_MS, signal);
}

/** The tasks that are not being stopped, which the server may have failed meanwhile. */
function liveTasksOf({ journal }: LinkContext, session: Session): Pick<PollRequest, "liveTasks"> {
  const live = journal.tasks().filter(({ phase, stop }) => phase !== "ended" && !stop);
  // Only a server that has sent one of these fields accepts the list.
  const isAccepted = session.nodesVersion !== undefined || live.some((one) => one.isIrreplaceable);
  return isAccepted ? { liveTasks: live.slice(0, MOST_TASKS).map(({ taskId }) => taskId) } : {};
}

/** Throws for a lease that would never end, or never let work begin. */
function grantOf({ leaseSeconds, disconnectToleranceSeconds }: Lease, sentAt: number): Grant {
  if (leaseSeconds >= LEAST_LEASE_SECONDS && leaseSeconds <= MOST_LEASE_SECONDS) {
    return { sentAt, leaseSeconds, disconnectToleranceSeconds };
  }
  throw new RangeError(`the server's lease of ${leaseSeconds} seconds is invalid`);
}

/** Throws for a server that sends no time, because it cannot read this agent's requests. */
function serverTimeOf({ serverTime, serverVersion }: Lease): number {
  if (serverTime !== undefined) return serverTime;
  throw new Error(`the server's version ${serverVersion} is too old for this agent; upgrade it`);
}

/** The message and help for a failed call. */
function describeError(error: unknown): { message: string; help?: { help: string | undefined } } {
  if (isLinkError(error)) return { message: error.message, help: { help: error.help } };
  if (!isApiError(error)) return { message: messageOf(error) };
  const { code, message, help } = error.error;
  const isToken = error.status === 401 || code === "auth.node";
  return {
    message: `the server rejected a request: ${message}`,
    help: { help: isToken ? HOW_TO_JOIN : help },
  };
}

const HOW_TO_JOIN =
  "set MESH_JOIN_TOKEN to a token that `mesh node token` prints, and leave out MESH_TOKEN";

/** Repeats `action` until the agent stops or it is done; a failure is waited out and logged. */
async function repeat(
  { clock, log, signal }: LinkContext,
  what: "register" | "heartbeat" | "poll" | "report" | "output",
  action: () => Promise<void>,
  isDone: () => boolean = () => false,
): Promise<void> {
  const isForLease = what === "register" || what === "heartbeat";
  let failures = 0;
  let known = "";
  let loggedAt = 0;
  while (!signal.aborted && !isDone()) {
    try {
      await action();
      if (failures > 0) log.info({ call: what }, "reconnected to the server");
      failures = 0;
      known = "";
    } catch (error) {
      if (signal.aborted) return;
      failures += 1;
      const { message, help } = describeError(error);
      if (message !== known || clock.elapsed() - loggedAt >= LOG_AGAIN_MS) {
        log.warn({ call: what, failures, ...help }, message);
        loggedAt = clock.elapsed();
      }
      known = message;
      const isOutage = isLinkError(error) || (isApiError(error) && error.status >= 500);
      const longestMs = isForLease || isOutage ? LONGEST_URGENT_PAUSE_MS : LONGEST_PAUSE_MS;
      await pause(clock, Math.min(backoffMs(failures), longestMs), signal);
    }
  }
}
