import type { HostDeclaration } from "@mesh/declaration";
import type { HeartbeatRequest, Lease } from "@mesh/protocol";
import {
  LinkError,
  type NodeStatus,
  type PollAnswer,
  type PollRequest,
  type Report,
  type TaskAssignment,
} from "@mesh/protocol";
import type { OutputPiece } from "../../src/journal/journal.ts";
import type { Clock } from "../../src/runtime/clock.ts";
import type { AgentClient } from "../../src/server/context.ts";

/** An in-memory server, which sends a node its desired state and keeps its reports. */
export interface FakeServer {
  readonly client: AgentClient;
  declare(declaration: unknown): void;
  setTasks(tasks: readonly TaskAssignment[]): void;
  /** Sets the runs that heartbeats are told to be open. */
  setOpenRuns(runs: Lease["openRuns"]): void;
  /** Sets the runs that heartbeats are told to stop. */
  cancel(...runIds: string[]): void;
  /** Sets the secrets of steps, which are sent with each response. */
  setSecrets(secrets: NonNullable<PollAnswer["stepSecrets"]>["secrets"]): void;
  /** While cut, every call fails. */
  cut(isCut: boolean): void;
  /** Takes reports without acknowledging them. */
  deafen(isDeaf: boolean): void;
  /** Lets a test change, delay or lose the next response to a poll on its way to the agent. */
  onNextResponse(travel: (response: PollAnswer) => Promise<PollAnswer>): void;
  /** The responses to polls, in order, including lost ones. */
  readonly responses: readonly PollAnswer[];
  /** Every report as received, repetitions included. */
  readonly received: readonly Report[];
  /** What a task or run has printed; `<n>` stands for n characters that were left out. */
  printed(of: string): string;
  /** Every piece of output as received, repetitions included. */
  readonly pieces: readonly OutputPiece[];
  /** Each report once, as a server keeps them. */
  reports(): readonly Report[];
  readonly statuses: readonly { readonly at: number; readonly status: NodeStatus }[];
  readonly heartbeats: readonly number[];
  readonly heartbeatRequests: readonly HeartbeatRequest[];
  /** Sets the `serverTime` of leases to this plus the elapsed time, and their next deadline. */
  tellTime(startAt: number, nextDeadlineAt?: number): void;
  lastStatus(): NodeStatus | undefined;
}

/** The timeout of a poll, as on the real server. */
const POLL_TIMEOUT_MS = 25_000;

export function fakeServer(options: {
  clock: Clock;
  leaseSeconds?: number;
  disconnectToleranceSeconds?: number | undefined;
}): FakeServer {
  const state: ServerState = {
    clock: options.clock,
    lease: {
      leaseSeconds: options.leaseSeconds ?? 30,
      disconnectToleranceSeconds: options.disconnectToleranceSeconds,
      serverVersion: "test",
    },
    declaration: undefined,
    isUnsent: false,
    tasks: [],
    sent: new Set(),
    travel: undefined,
    responses: [],
    isCut: false,
    isDeaf: false,
    received: [],
    pieces: [],
    kept: new Map(),
    statuses: [],
    heartbeats: [],
    heartbeatRequests: [],
    times: () => ({ serverTime: options.clock.now() }),
    waiting: [],
  };
  return {
    client: clientOf(state),
    declare: (value) => {
      state.declaration = JSON.parse(JSON.stringify(value));
      state.isUnsent = true;
      wakeAll(state);
    },
    setTasks: (value) => {
      state.tasks = value;
      wakeAll(state);
    },
    setOpenRuns: (openRuns) => {
      state.lease = { ...state.lease, openRuns };
    },
    cancel: (...cancelRuns) => {
      state.lease = { ...state.lease, cancelRuns };
    },
    setSecrets: (secrets) => {
      state.secrets = { stepSecrets: { revision: "any", secrets } };
    },
    cut: (value) => {
      state.isCut = value;
      wakeAll(state);
    },
    onNextResponse: (travel) => {
      state.travel = travel;
    },
    responses: state.responses,
    deafen: (value) => {
      state.isDeaf = value;
    },
    received: state.received,
    pieces: state.pieces,
    printed: (of) => printed(state.pieces, of),
    reports: () => [...state.kept.values()],
    statuses: state.statuses,
    heartbeats: state.heartbeats,
    heartbeatRequests: state.heartbeatRequests,
    tellTime: (startAt, nextDeadlineAt = 0) => {
      state.times = () => {
        const serverTime = startAt + state.clock.elapsed();
        return { serverTime, ...(nextDeadlineAt > serverTime && { nextDeadlineAt }) };
      };
    },
    lastStatus: () => state.statuses.at(-1)?.status,
  };
}

interface ServerState {
  readonly clock: Clock;
  lease: Lease;
  secrets?: Pick<PollAnswer, "stepSecrets">;
  declaration: unknown;
  /** A declaration is sent once whatever its generation, and again while the node has another. */
  isUnsent: boolean;
  tasks: readonly TaskAssignment[];
  /** Tasks that were sent since the last full response, this included. */
  readonly sent: Set<string>;
  travel: ((response: PollAnswer) => Promise<PollAnswer>) | undefined;
  readonly responses: PollAnswer[];
  isCut: boolean;
  isDeaf: boolean;
  readonly received: Report[];
  readonly pieces: OutputPiece[];
  readonly kept: Map<string, Report>;
  readonly statuses: { at: number; status: NodeStatus }[];
  readonly heartbeats: number[];
  readonly heartbeatRequests: HeartbeatRequest[];
  times: () => Pick<Lease, "serverTime" | "nextDeadlineAt">;
  readonly waiting: (() => void)[];
}

function wakeAll(state: ServerState): void {
  for (const wake of state.waiting.splice(0)) wake();
}

function clientOf(state: ServerState): AgentClient {
  const check = (): void => {
    if (state.isCut) throw new LinkError("http://server", new Error("connect ECONNREFUSED"));
  };
  return {
    register: async () => {
      check();
      return { ...state.lease, ...state.times() };
    },
    heartbeat: async (request) => {
      check();
      const { status } = request;
      state.heartbeatRequests.push(request);
      state.heartbeats.push(state.clock.now());
      state.statuses.push({ at: state.clock.now(), status });
      return { ...state.lease, ...state.times() };
    },
    poll: async (request, call) => {
      check();
      const signal = call?.signal as AbortSignal | undefined;
      const isWhole = request.isCurrent !== true;
      if (isWhole) state.sent.clear();
      else if (changesFor(state, request) === undefined) await changed(state, signal);
      check();
      const response = { isWhole, tasks: [], ...state.secrets, ...changesFor(state, request) };
      for (const { taskId } of response.tasks) state.sent.add(taskId);
      state.isUnsent = false;
      state.responses.push(response);
      const { travel } = state;
      state.travel = undefined;
      return travel === undefined ? response : travel(response);
    },
    sendOutput: async ({ pieces }) => {
      check();
      state.pieces.push(...pieces);
      if (state.isDeaf) throw new LinkError("http://server", new Error("socket hang up"));
    },
    report: async ({ reports }) => {
      check();
      state.received.push(...reports);
      if (state.isDeaf) throw new LinkError("http://server", new Error("socket hang up"));
      for (const report of reports) state.kept.set(report.id, report);
      return { acknowledged: reports.map(({ id }) => id) };
    },
  };
}

/** As a server keeps it: the first of each number, and no number may be missing. */
function printed(pieces: readonly OutputPiece[], of: string): string {
  const kept = new Map<number, string>();
  for (const { of: run, number, text, cut } of pieces) {
    if (run !== of || kept.has(number)) continue;
    if (number !== kept.size) throw new Error(`piece ${number} came after ${kept.size} others`);
    kept.set(number, cut === undefined ? text : `<${cut}>${text}`);
  }
  return [...kept.values()].join("");
}

/** What the node has to learn: tasks that it does not have or is to stop, a declaration. */
function changesFor(
  { tasks, sent, kept, declaration, isUnsent }: ServerState,
  { generation, stopping = [] }: PollRequest,
): Partial<PollAnswer> | undefined {
  const reports = tasks.length === 0 ? [] : [...kept.values()];
  const ended = new Set(
    reports.flatMap((one) =>
      one.kind === "task" && !["running", "healthy"].includes(one.report.status)
        ? [one.taskId]
        : [],
    ),
  );
  const changed = tasks
    .filter(({ taskId }) => !ended.has(taskId))
    .filter(({ taskId, desiredStatus }) =>
      desiredStatus === "removed" ? !stopping.includes(taskId) : !sent.has(taskId),
    );
  const found = (declaration as HostDeclaration | undefined)?.generation;
  const isNewer = isUnsent || (found !== undefined && found !== generation);
  if (changed.length === 0 && !isNewer) return undefined;
  return { tasks: changed, ...(isNewer ? { declaration: declaration as HostDeclaration } : {}) };
}

async function changed(state: ServerState, signal: AbortSignal | undefined): Promise<void> {
  await new Promise<void>((resolve) => {
    const done = (): void => {
      signal?.removeEventListener("abort", done);
      cancel();
      resolve();
    };
    // Tests that pass whole days use a long lease, and then need few polls as well.
    const timeoutMs = Math.max(POLL_TIMEOUT_MS, (state.lease.leaseSeconds * 1000) / 4);
    const cancel = state.clock.after(timeoutMs, done);
    state.waiting.push(done);
    signal?.addEventListener("abort", done);
  });
  signal?.throwIfAborted();
}
