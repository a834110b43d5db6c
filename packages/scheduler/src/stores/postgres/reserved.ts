import { randomUUID } from "node:crypto";
import type { Run } from "../database.ts";
import { noResponse } from "./errors.ts";
import { type PostgresClient, type PostgresPool, timeoutsOf } from "./pool.ts";
import { sessionOn } from "./session.ts";
import { limiter, sleep } from "./waiting.ts";

/** A client that stays checked out, for notifications and heartbeats. */
export interface Reserved {
  readonly run: Run;
  /** Whether notifications that `sender` commits arrive here. Rejects if it cannot tell. */
  receivesFrom(sender: Run, isSamePool: boolean): Promise<boolean>;
  /** Discards the connection if it is read-only or does not respond. */
  check(): Promise<void>;
  discard(): void;
  isOpen(): boolean;
}

interface ReservedEvents {
  onNotification(channel: string, payload: string): void;
  onClose(): void;
}

/** A heartbeat must notice a lost connection well within its lease. */
const RESPONSE_MS = 3_000;
const PID_ROUNDS = 5;
const PROBE_CHECKS = 200;
const PROBE_CHECK_MS = 10;

export function reserve(
  pool: PostgresPool,
  client: PostgresClient,
  events: ReservedEvents,
): Reserved {
  const session = sessionOn(client, timeoutsOf(pool, RESPONSE_MS));
  const waitMs = timeoutsOf(pool).responseMs;
  const inTurn = limiter(1);
  const probe = `mesh_probe_${randomUUID().replaceAll("-", "")}`;
  let hasProbeArrived = false;
  let isOpen = true;
  const discard = (): void => {
    if (!isOpen) return;
    isOpen = false;
    client.release(true);
    events.onClose();
  };
  const send: Run = (text, values) =>
    session.run(text, values).finally(() => session.isBroken() && discard());
  const run: Run = (text, values) =>
    inTurn(
      () => send(text, values),
      waitMs,
      () => noResponse(waitMs),
    );
  client.on("error", discard);
  client.on("notification", (message) => {
    const { channel = "", payload = "" } = message as { channel?: string; payload?: string };
    if (channel === probe) hasProbeArrived = true;
    else events.onNotification(channel, payload);
  });
  return {
    run,
    discard,
    isOpen: () => isOpen,
    async check() {
      const text = "select current_setting('transaction_read_only') = 'on' as read_only";
      const [row] = await run(text, []).catch(() => []);
      if (row?.read_only) discard();
    },
    async receivesFrom(sender, isSamePool) {
      // A pooler announces a process id of its own making.
      const isDirect = (await backendOf(run)) === (client as { processID?: number }).processID;
      if (!isDirect && (await sharesBackends(run, sender))) return false;
      await run(`listen ${probe}`, []);
      await (isDirect && isSamePool ? run : sender)("select pg_notify($1, '')", [probe]);
      for (let i = 0; i < PROBE_CHECKS && isOpen && !hasProbeArrived; i += 1) {
        await sleep(PROBE_CHECK_MS);
      }
      const hasArrivedWhileIdle = hasProbeArrived;
      await run(`unlisten ${probe}`, []);
      return hasArrivedWhileIdle;
    },
  };
}

/**
 * Detects transaction pooling without LISTEN, which would stay on a server connection that others
 * get next: a client changes its backend, or two clients have the same one.
 */
async function sharesBackends(own: Run, other: Run): Promise<boolean> {
  const first = await backendOf(own);
  for (let round = 0; round < PID_ROUNDS; round += 1) {
    if ((await backendOf(own)) !== first || (await backendOf(other)) === first) return true;
  }
  return false;
}

async function backendOf(run: Run): Promise<unknown> {
  const [row] = await run("select pg_backend_pid() as pid", []);
  return row?.pid;
}
