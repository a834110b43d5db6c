import type {
  HeartbeatRequest,
  Lease,
  MeshClient,
  NodeStatus,
  PollAnswer,
  PollRequest,
  RegisterRequest,
} from "@mesh/protocol";
import type { Grant, Journal } from "../journal/journal.ts";
import type { Clock } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import type { WakeSignal } from "../runtime/wake-signal.ts";
import type { ServerClock } from "./server-clock.ts";

/** The calls that an agent repeats. */
export type AgentClient = Pick<
  MeshClient,
  "register" | "heartbeat" | "poll" | "report" | "sendOutput"
>;

export interface LinkContext {
  readonly client: AgentClient;
  readonly registration: RegisterRequest;
  /** The limits that the engine cannot enforce. The node registers again when they change. */
  readonly unenforced: () => readonly string[];
  readonly journal: Journal;
  readonly clock: Clock;
  readonly serverClock: ServerClock;
  readonly log: Log;
  readonly signal: AbortSignal;
  /** Notified when something is to be reported. */
  readonly reports: WakeSignal;
  /** Notified when there is output to be sent. */
  readonly output: WakeSignal;
  /** Notified when the status may have changed. */
  readonly heartbeats: WakeSignal;
  readonly status: () => NodeStatus;
  /** The generation of the declaration that was sent last. */
  readonly generation: () => number;
  /** The modules of the accepted declaration. */
  readonly modules: () => PollRequest["modules"];
  /** Tasks that the server has asked to stop, and whose end it does not know yet. */
  readonly stopping: () => readonly string[];
  /** Tasks that may have ended, and whose end the server does not know yet. */
  readonly ending: () => readonly string[];
  /** The revision of the steps' secrets that was sent last. */
  readonly secretsRevision: () => string | undefined;
  /** The claims that the server wants deleted, and the results to send back. */
  readonly deletions: {
    take(deletions: NonNullable<Lease["deleteClaims"]>): void;
    results(): HeartbeatRequest["deletedClaims"];
  };
  readonly onLease: (grant: Grant) => void;
  /** Takes the runs whose end the server does not know. */
  readonly onOpenRuns: (runs: NonNullable<Lease["openRuns"]>) => void;
  /** Takes the id of a run that an operator has cancelled. */
  readonly onCancel: (runId: string) => void;
  /** Returns whether the whole response was accepted; if not, the full state is requested again. */
  readonly onPoll: (response: PollAnswer) => boolean;
  readonly onAcknowledged: () => void;
}
