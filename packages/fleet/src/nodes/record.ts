/** A node as it is stored; labels, engine, status and declaration are JSON. */
export interface NodeRecord {
  readonly name: string;
  readonly labels: string;
  readonly cpuMillicores: number;
  readonly memoryBytes: number;
  readonly engine: string;
  readonly agentVersion: string;
  readonly zoneData: string;
  /** The last heartbeat. */
  readonly seenAt: number;
  /** False once its lease has ended. */
  readonly isReady: boolean;
  /** True once its disconnect tolerance has passed, too. */
  readonly isLost: boolean;
  /** For how long it has been silent while a server could have heard it. */
  readonly silentMs: number;
  /** The lease and the disconnect tolerance that its last heartbeat was granted. */
  readonly leaseMs?: number | undefined;
  readonly toleranceMs?: number | undefined;
  /** The version of the messages that its agent understands. */
  readonly protocol: number;
  /** It gets no new tasks. */
  readonly isCordoned: boolean;
  readonly status?: string | undefined;
  /** The number of the newest declaration for it. */
  readonly generation: number;
  readonly declaration: string;
}
