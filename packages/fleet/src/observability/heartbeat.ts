import type { Logger } from "pino";
import { oneLine } from "../errors/one-line.ts";
import type { Fleet, Health } from "../model/fleet.ts";
import { failingReceivers } from "../problems/undelivered.ts";
import { request, startOfBody } from "../webhooks/request.ts";

/** A little under a minute, so that a monitor which expects a call each minute sees no gap. */
const INTERVAL_MS = 55_000;
const TIMEOUT_MS = 10_000;
/** A lasting failure is logged about once an hour. */
const BEATS_PER_WARNING = 65;

/**
 * Requests `url` now and about once a minute, while the server is healthy, so that an outside
 * monitor notices when the requests stop. Returns a function that stops it.
 */
export function startHeartbeat(
  url: string,
  health: Pick<Health, "read">,
  log: Logger,
  { intervalMs = INTERVAL_MS, timeoutMs = TIMEOUT_MS } = {},
): () => void {
  const stopping = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  let beats = 0;
  let warnedAtBeat = Number.NEGATIVE_INFINITY;
  let isReportedDown = false;
  /** Returns why the monitor got no heartbeat, if it got none. */
  const send = async (): Promise<string | undefined> => {
    const { status, problems } = await health.read();
    if (status !== "ok") return `the server is unhealthy: ${problems.join("; ")}`;
    const failure = await sendHeartbeat(url, stopping.signal, timeoutMs);
    return failure && `${failure}; check MESH_HEARTBEAT_URL`;
  };
  const beat = async (): Promise<void> => {
    const startedAt = performance.now();
    const problem = await send().catch(oneLine);
    if (stopping.signal.aborted) return;
    beats += 1;
    if (problem === undefined) {
      if (isReportedDown) log.info("the heartbeat is delivered again");
      isReportedDown = false;
    } else if (beats - warnedAtBeat >= BEATS_PER_WARNING) {
      log.warn(`the heartbeat was not delivered: ${problem}`);
      warnedAtBeat = beats;
      isReportedDown = true;
    }
    timer = setTimeout(beat, Math.max(0, startedAt + intervalMs - performance.now()));
  };
  void beat();
  return () => {
    stopping.abort();
    clearTimeout(timer);
  };
}

/** Requests the monitor once. Returns why it did not accept the heartbeat, if it did not. */
export async function sendHeartbeat(
  url: string,
  stopping: AbortSignal,
  timeoutMs = TIMEOUT_MS,
): Promise<string | undefined> {
  let isUnknown = false;
  const failure = await request(
    url,
    { method: "GET" },
    { stopping, timeoutMs },
    async (response) => {
      // Healthchecks answers with the status 200 for a check that does not exist.
      isUnknown = (await startOfBody(response)).startsWith("OK (not found)");
      return response.status;
    },
  );
  return isUnknown ? "the monitor has no check with this address" : failure?.reason;
}

/**
 * The health that the heartbeat reports, in which undelivered alerts count too. `/v1/health` leaves
 * them out, because a load balancer must not drop a server for the fault of a webhook.
 */
export const healthWithAlerts = (fleet: Fleet): Pick<Health, "read"> => ({
  async read() {
    const health = await fleet.health.read();
    if (health.status !== "ok") return health;
    const problems = (await failingReceivers(fleet)).map(
      ({ label, failure }) => `webhook ${label} accepts no alert: ${failure}`,
    );
    return problems.length === 0 ? health : { ...health, status: "failing", problems };
  },
});
