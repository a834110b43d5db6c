/** The types of notification. */
export const KINDS = [
  "failed",
  "recovered",
  "missed",
  "overdue",
  "job-failed",
  "waiting",
  "node-unreachable",
  "node-lost",
  "node-unhealthy",
  "node-duplicated",
  "module-failed",
  "container-failed",
  "container-blocked",
  "node-recovered",
] as const;

/** The kinds that say whether a node takes tasks. Each outdates the earlier ones of that node. */
export const NODE_STATE_KINDS: ReadonlySet<Notice["type"]> = new Set([
  "node-unreachable",
  "node-lost",
  "node-unhealthy",
  "node-recovered",
]);

/** A notification, as a receiver gets it. */
export interface Notice {
  /**
   * The same however often it is sent. It is random, because anything derived from the database
   * would repeat in another installation or after a restore.
   */
  readonly id: string;
  /** No receiver can subscribe to `test`: all of them get it. */
  readonly type: (typeof KINDS)[number] | "test";
  readonly message: string;
  /** Empty for nodes and modules. */
  readonly namespace: string;
  /** Empty where no CronJob is concerned. */
  readonly schedule: string;
  readonly node?: string | undefined;
  readonly module?: string | undefined;
  readonly container?: string | undefined;
  readonly occurrence?: string | undefined;
  readonly reason?: string | undefined;
  readonly run?: string | undefined;
  /** The last lines that the run has printed, without its secrets and passwords. */
  readonly output?: string | undefined;
  /** Its page in the dashboard, if the server knows its own address. */
  readonly url?: string | undefined;
}
