import { stat } from "node:fs/promises";
import { uptime } from "node:os";
import type Dockerode from "dockerode";
import { type Connection, query, versioned } from "./connection.ts";

// Tells whether a container with exit code 0 may have been interrupted instead of finishing.

/** Docker logs an exit within this time. */
const EVENT_DELAY_MS = 5000;
/** SIGINT, SIGQUIT, SIGKILL and SIGTERM. Others, such as SIGHUP, do not ask a program to end. */
const ENDING_SIGNALS = new Set(["2", "3", "9", "15"]);

interface ContainerEvent {
  readonly Action?: string;
  readonly Actor?: { readonly Attributes?: { readonly signal?: string } };
}

/** A container in Podman's own API, which has had `StoppedByUser` since version 4.7. */
interface LibpodContainer {
  readonly State?: { readonly StoppedByUser?: boolean; readonly Running?: boolean };
}

/** Whether an image's `STOPSIGNAL` is set to something other than SIGINT, SIGQUIT or SIGTERM. */
export function isCustomStopSignal(signal: string | undefined): boolean {
  return !/^(|2|3|15|(SIG)?(INT|QUIT|TERM))$/i.test(signal ?? "");
}

/**
 * Whether Docker stopped this exited container, or may have: it has restarted without live restore
 * since the container started, and has no record of the exit. Only its events show a stop, and it
 * keeps just the latest, in memory. Rejects if it does not respond.
 */
export async function wasInterruptedOnDocker(
  connection: Connection,
  id: string,
  { State, Config }: Dockerode.ContainerInspectInfo,
): Promise<boolean> {
  const events = await eventsOf(connection, id, Date.parse(State.FinishedAt));
  const hasOwnStopSignal = isCustomStopSignal((Config as { StopSignal?: string }).StopSignal);
  const isStop = ({ Action, Actor }: ContainerEvent): boolean =>
    Action === "kill" && (hasOwnStopSignal || ENDING_SIGNALS.has(Actor?.Attributes?.signal ?? ""));
  if (events.some(isStop)) return true;
  if (events.some(({ Action }) => Action === "die")) return false;
  if ((await engineStartedAt(connection)) <= Date.parse(State.StartedAt)) return false;
  const [info] = await queryApi<{ LiveRestoreEnabled?: boolean }>(connection, "/info");
  return info?.LiveRestoreEnabled !== true;
}

/**
 * Whether this exited container may have been interrupted on Podman. The init reports a stop in the
 * exit code. Without it, the evidence is Podman's record of a stop, or a later boot.
 */
export async function wasInterruptedOnPodman(
  connection: Connection,
  container: Dockerode.ContainerInspectInfo,
  { hasInit }: { readonly hasInit: boolean },
): Promise<boolean> {
  if (await hasMissedExit(connection, container)) return true;
  if (hasInit) return false;
  // At a shutdown or logout, systemd signals containers without Podman's knowledge.
  if (Date.parse(container.State.FinishedAt) < (await podmanStartedAt(connection))) return true;
  const path = `/v4.0.0/libpod/containers/${container.Id}/json`;
  const [details] = await query<LibpodContainer>(
    { ...connection, rejectsServerErrors: true },
    path,
  );
  // A removal deletes the flag, and `podman restart` clears it when it starts the container again.
  return details === undefined || Boolean(details.State?.StoppedByUser || details.State?.Running);
}

/**
 * Whether Podman missed the container's exit, as at a power failure. It then shows exit code 0 with
 * no end time, or with that of the run before a `podman restart`. A very short run can also end
 * before its recorded start, so that order counts only if the machine or Podman's socket is newer.
 */
async function hasMissedExit(
  connection: Connection,
  { State }: Dockerode.ContainerInspectInfo,
): Promise<boolean> {
  const startedAt = Date.parse(State.StartedAt);
  const finishedAt = Date.parse(State.FinishedAt);
  if (!(finishedAt > 0)) return true;
  return finishedAt < startedAt && startedAt < (await podmanStartedAt(connection));
}

/** The later of the machine's boot and the creation of Podman's socket. */
async function podmanStartedAt({ clock, socketPath }: Connection): Promise<number> {
  const { mtimeMs } = await stat(socketPath);
  const now = clock.now();
  // The socket's time is in the future if the clock was set back.
  return Math.max(now - uptime() * 1000, mtimeMs <= now ? mtimeMs : 0);
}

function eventsOf(
  connection: Connection,
  id: string,
  finishedAt: number,
): Promise<ContainerEvent[]> {
  // The response stays open until `until`, by the engine's clock, which may differ from ours.
  const sinceEndMs = Math.max(0, Math.min(connection.clock.now() - finishedAt, EVENT_DELAY_MS));
  const until = ((finishedAt + sinceEndMs + 1) / 1000).toFixed(3);
  const filters = JSON.stringify({ container: [id], event: ["kill", "die"] });
  return queryApi(connection, `/events?${new URLSearchParams({ since: "1", until, filters })}`);
}

/**
 * The API has no start time, but Docker creates its default network and its socket when it starts.
 * Either can be missing: the network can be disabled, and systemd can hold the socket.
 */
async function engineStartedAt(connection: Connection): Promise<number> {
  const [bridge] = await queryApi<{ Created?: string }>(connection, "/networks/bridge");
  const socket = await stat(connection.socketPath).catch(() => undefined);
  return Math.max(Date.parse(bridge?.Created ?? "") || 0, Math.floor(socket?.mtimeMs ?? 0));
}

const queryApi = <T>(connection: Connection, path: string): Promise<T[]> =>
  query(connection, versioned(connection, path));
