import type pg from "pg";
import type { Package } from "../base/peers.ts";

export interface Job {
  readonly work: string;
  readonly input: { readonly index: number; readonly text: string };
  readonly group?: string;
  readonly priority?: number;
}

/** The message of the errors that a workload throws on purpose. */
export const PLANNED_FAILURE = "planned failure";

/** The Jobs that a worker runs at a time, unless a workload says otherwise. */
export const SLOTS = 50;

/** With a listener each, 32 such pools and the producer's fit in the server's 250 connections. */
export const STEADY_POOL_SIZE = 5;

/** The flow control that a workload uses. */
export interface FlowLoad {
  /** How many groups there are, and how many Jobs each may run at a time. */
  readonly groups?: { readonly count: number; readonly limit: number } | undefined;
  /** Each group runs its Jobs in the order of their enqueueing. */
  readonly isOrdered?: boolean | undefined;
  /** How many Jobs each handler may run at a time, over all processes. */
  readonly globalLimit?: number | undefined;
  /** Each group may start one Job a day. */
  readonly isRateLimited?: boolean | undefined;
  /** Adds handlers whose Jobs cannot run. Rate-limited ones may start one Job a day. */
  readonly blockedHandlers?:
    | { readonly count: number; readonly isRateLimited: boolean }
    | undefined;
  /** Mesh stores the result of a definition, but not that of a plain function. */
  readonly storesResults?: boolean | undefined;
  /** The Jobs are the children of one parent. */
  readonly hasParent?: boolean | undefined;
  /** One Job in this many fails its first attempt. */
  readonly failEvery?: number | undefined;
  /** How long a handler takes. Peers have other best settings for such Jobs than for no-ops. */
  readonly handlerMs?: number | undefined;
  /** Single Jobs are enqueued with an SQL function. Only Mesh is measured that way. */
  readonly isFromSql?: boolean | undefined;
  /** Set if Jobs arrive one by one in a nearly empty queue, which has its own best settings. */
  readonly steadyRole?: "producer" | "worker" | undefined;
}

/** `attempt` counts from 1. */
export type Handler = (input: Job["input"], attempt?: number) => Promise<unknown>;

export interface StartOptions {
  /** The concurrency by handler, for a library whose handlers cannot share slots. */
  readonly slotsByHandler?: Readonly<Record<string, number>>;
  /** How many processes share the limits. */
  readonly processes?: number;
  /** Turns off the prefetching of Mesh. */
  readonly prefetch?: false | undefined;
}

/** Where a measured process finds its library and its data. */
export interface Target {
  readonly library: string;
  /** A PostgreSQL URL, a Redis URL whose fragment names the queue, or a SQLite file. */
  readonly location: string;
  readonly meshFolder: string;
  readonly peersFolder: string;
  readonly settings: Readonly<Record<string, number>>;
}

/** A target in a process that outlives the measurement. */
export interface Place extends Target {
  /** What is added to this is closed after the measurement. */
  readonly cleanup: AsyncDisposableStack;
}

export interface Setup extends Target {
  readonly load: FlowLoad;
  readonly handlers: Readonly<Record<string, Handler>>;
  /** A PostgreSQL connection outside the library's pool. */
  readonly observer: pg.Pool;
}

/** The operations that the workloads need, in every library's fastest form. */
export interface Queue {
  enqueue(job: Job): Promise<unknown>;
  enqueueMany(jobs: readonly Job[]): Promise<unknown>;
  /** Enqueues a parent of these Jobs, and resolves with the results that its handler has read. */
  runParent?(jobs: readonly Job[]): Promise<readonly unknown[]>;
  start(concurrency: number, options?: StartOptions): Promise<unknown>;
  /** Whether all `count` completions were stored when the call began. */
  isDrained(count: number): Promise<boolean>;
  /** Returns how many completions are stored. */
  countSucceeded?(): Promise<number>;
  /** Makes the pool's connections publish their statistics, which otherwise lag by seconds. */
  flushStatistics?(): Promise<unknown>;
}

export interface Library {
  readonly title: string;
  readonly storage: "postgres" | "redis" | "sqlite";
  readonly packages: readonly Package[];
  /** Tunable values of its queue, which `--set` overrides. */
  readonly settings: Target["settings"];
  /** Whether it has the features that a load uses. Without this method it has all. */
  supports?(load: FlowLoad): boolean;
  /** Opens the queue that tasks use. A library that only features measure has none. */
  openQueue?(setup: Setup): Promise<Queue>;
  /** Returns the client that a feature's caller in another process uses. */
  client?(place: Place): Promise<unknown>;
  /** Creates its tables before a feature is measured. By default `client` does. */
  install?(place: Place): Promise<unknown>;
}

export async function isEmpty(observer: pg.Pool, query: string): Promise<boolean> {
  return (await observer.query(`${query} limit 1`)).rowCount === 0;
}

/** Ends the measured process: a run with errors has no valid rate. */
export function abort(error: unknown): never {
  console.error(error);
  process.exit(1);
}

export function isPostgres(location: string): boolean {
  return /^postgres(ql)?:/.test(location);
}
