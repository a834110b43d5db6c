import type { Interval, ScheduleState } from "@mesh/concurrency";
import type { AppliedResource, HostContainer, HostDeclaration } from "@mesh/declaration";
import type { OutputRequest, Report } from "@mesh/protocol";
import type { Moment } from "../runtime/clock.ts";

/** A schedule as installed: what is fired is what was installed, not what is declared now. */
export interface InstalledSchedule {
  readonly module: string;
  readonly account: string;
  readonly resource: HostContainer;
  readonly state: ScheduleState;
  /** What was run or skipped, as intervals without a gap: it is not run again. */
  readonly decided: readonly Interval[];
}

export type StopReason =
  "removed" | "replaced" | "deadlineExceeded" | "nodeLost" | "agentStops" | "cancelled";

/** A container was sent its stop signal, and is to be killed at `killAt`. */
export interface StopRecord {
  readonly reason: StopReason;
  readonly requestedAt: number;
  readonly killAt: number;
}

/** A run of a module's container that has not ended; its end removes the row. */
export interface OpenRun {
  readonly runId: string;
  readonly kind: "scheduled" | "runOnce";
  readonly module: string;
  readonly account: string;
  readonly resource: HostContainer;
  readonly attempt: number;
  /** Only scheduled runs have one. */
  readonly occurrenceAt?: number;
  /** `starting`: its container may or may not exist; nobody has seen it run. */
  readonly phase: "starting" | "running";
  readonly containerId?: string;
  readonly startedAt?: number;
  readonly stop?: StopRecord;
}

/**
 * A task assigned to the node. Its spec and secrets are not stored: the server sends them again.
 */
export interface TaskRecord {
  readonly taskId: string;
  readonly phase: "starting" | "running" | "ended";
  readonly containerId?: string;
  readonly startedAt?: number;
  /** When its container started and ended. Agents before protocol 7 did not record them. */
  readonly started?: Moment;
  readonly ended?: Moment;
  readonly stop?: StopRecord;
  /** The Job's own tolerance, which replaces the server's. */
  readonly disconnectToleranceSeconds?: number | undefined;
  /** No other node would replace the task, so it goes on without a lease. */
  readonly isIrreplaceable?: boolean | undefined;
  /** The report of its end; the container stays until the server has acknowledged it. */
  readonly endReportId?: string;
  readonly endAcknowledged?: true;
}

export type OutputPiece = OutputRequest["pieces"][number];

/** How far the output of a task or run has been put into pieces. */
export interface OutputState {
  readonly of: string;
  /** The number of the next piece. Attempts of a run-once step share a run, so it goes on. */
  readonly number: number;
  /** The container whose output was read, and up to where. */
  readonly containerId: string;
  readonly position: string;
  /** Bytes of a character of which the end was not read yet, in hexadecimal digits. */
  readonly rest: string;
  /** How many characters are still sent whole, however fast they are printed. */
  readonly wholeLeft: number;
}

/** How long the tasks' containers may go on, on the clock's counter of elapsed time. */
export interface LeaseDeadline {
  readonly epoch: string;
  readonly elapsedMs: number;
  /** Absent in the journal of an agent that knew no disconnect tolerance. */
  readonly grant?: Grant;
}

/** What the server granted in response to a heartbeat that was sent at `sentAt` of elapsed time. */
export interface Grant {
  readonly sentAt: number;
  readonly leaseSeconds: number;
  readonly disconnectToleranceSeconds?: number | undefined;
}

/** An image that the engine did not have before this agent pulled it. */
export interface PulledImage {
  readonly id: string;
  /** The repositories that it was pulled from, and the tags that those pulls added. */
  readonly names: readonly string[];
  readonly usedAt: number;
}

type WithoutId<T> = T extends unknown ? Omit<T, "id"> : never;
/** A report before the journal has given it its id. */
export type NewReport = WithoutId<Report>;

/**
 * What the agent remembers, and all that it relies on after a crash. Every call is synchronous and
 * on disk when it returns; `transaction` makes several one.
 */
export interface Journal {
  transaction<T>(work: () => T): T;
  /** The accepted declaration: allowed by the bound, applied or being applied. */
  declaration(): HostDeclaration | undefined;
  setDeclaration(declaration: HostDeclaration): void;
  /** The generation that was applied whole; 0 before the first, or if it has failed since. */
  appliedGeneration(): number;
  setAppliedGeneration(generation: number): void;
  /** Modules that have anything applied. */
  appliedModules(): readonly string[];
  applied(module: string): readonly AppliedResource[];
  setApplied(module: string, resources: readonly AppliedResource[]): void;
  schedules(): readonly InstalledSchedule[];
  schedule(module: string, container: string): InstalledSchedule | undefined;
  putSchedule(schedule: InstalledSchedule): void;
  removeSchedule(module: string, container: string): void;
  runs(): readonly OpenRun[];
  putRun(run: OpenRun): void;
  removeRun(runId: string): void;
  tasks(): readonly TaskRecord[];
  task(taskId: string): TaskRecord | undefined;
  putTask(task: TaskRecord): void;
  removeTask(taskId: string): void;
  /** Keeps a report until it is acknowledged, and some time after as a record. */
  addReport(report: NewReport): Report;
  /** What is not acknowledged, oldest first. */
  pendingReports(limit: number): readonly Report[];
  acknowledge(ids: readonly string[]): void;
  /** All reports that are kept, acknowledged ones included, oldest first. */
  records(): readonly Report[];
  output(of: string): OutputState | undefined;
  putOutput(state: OutputState): void;
  removeOutput(of: string): void;
  /** Keeps a piece of output until the server has it. */
  addPiece(piece: OutputPiece): void;
  /** Pieces by run id and then by age, starting at `firstRun`, each with its key for removal. */
  pieces(
    limit: number,
    firstRun?: string,
  ): readonly { readonly key: number; readonly piece: OutputPiece }[];
  /** In the same order as `pieces`. */
  runsWithPieces(): readonly string[];
  hasPieces(of: string): boolean;
  /** The number of a run's newest piece, unless all have been sent. */
  lastPieceNumber(of: string): number | undefined;
  removePieces(keys: readonly number[]): void;
  /** How many characters all pieces have together. */
  piecesLength(): number;
  lease(): LeaseDeadline | undefined;
  setLease(lease: LeaseDeadline): void;
  uid(account: string): number | undefined;
  accounts(): ReadonlyMap<string, number>;
  setUid(account: string, uid: number): void;
  images(): readonly PulledImage[];
  image(id: string): PulledImage | undefined;
  putImage(image: PulledImage): void;
  removeImage(id: string): void;
  /** Whether the deletion of a volume claim with this id has been carried out. */
  hasDeletedClaim(deletionId: string): boolean;
  addDeletedClaim(deletionId: string): void;
  /** Restores the room that lets the journal be written on a full disk, if that is possible. */
  reserveRoom(): void;
  close(): void;
}

/**
 * Wraps the journal, so that each storage error reaches `onFailure` before it is thrown: a caller
 * may retry, but an agent that cannot write must stop. Errors of a transaction's own work are only
 * thrown.
 */
export function guardedJournal(journal: Journal, onFailure: (error: unknown) => void): Journal {
  const guarded = (key: keyof Journal) => {
    return (...given: never[]): unknown => {
      try {
        return (journal[key] as (...all: never[]) => unknown)(...given);
      } catch (error) {
        if (key !== "transaction" || isStorageError(error)) onFailure(error);
        throw error;
      }
    };
  };
  const keys = Object.keys(journal) as (keyof Journal)[];
  return Object.fromEntries(keys.map((key) => [key, guarded(key)])) as unknown as Journal;
}

function isStorageError(error: unknown): boolean {
  return String((error as { code?: unknown } | null)?.code).includes("SQLITE_");
}
