import { stat } from "node:fs/promises";
import { constants, uptime } from "node:os";
import type Dockerode from "dockerode";
import type { ContainerSpec } from "../engine.ts";
import { readLabels } from "../labels.ts";
import { type Connection, query, withTimeout } from "./connection.ts";
import type { DockerSpec } from "./create-options.ts";

// A container that Podman stopped looks like one that finished, if its program exits with 0 on the
// signal, and Podman keeps no reliable record of a stop. So a container that should end by itself
// gets a stop signal without an effect, and the agent sends the real one when it sees the state
// `stopping`.

const PLACEHOLDER = "SIGCONT";
/** Podman reports a stop signal by its number. */
const PLACEHOLDER_NUMBER = String(constants.signals[PLACEHOLDER]);
/** Podman's own API, which every version since 4 serves under this prefix. */
const LIBPOD = "/v4.0.0/libpod";
const STOP_EVENTS = ["kill", "stop"];

type Inspected = Dockerode.ContainerInspectInfo;

export interface PodmanStops {
  /** Replaces the stop signal, except a service's: its exit code decides nothing. */
  withPlaceholder(spec: DockerSpec): DockerSpec;
  /** Sends the real stop signal, once, to a container that has the placeholder. */
  sendSignal(found: Inspected): Promise<void>;
  /**
   * The path of a request that returns when a running container stops or begins to; `undefined` if
   * it needs no signal any more. Sends the signal if the stop has begun.
   */
  watch(found: Inspected): Promise<string | undefined>;
  /** Whether Podman or a shutdown may have ended this exited container. */
  wasInterrupted(found: Inspected): Promise<boolean>;
  forget(id: string): void;
}

export function podmanStops(connection: Connection, host: string): PodmanStops {
  /** The containers that got their signal from this agent. */
  const signalled = new Set<string>();
  const needsSignal = ({ Id, Config }: Inspected): boolean =>
    stopSignalOf(Config) === PLACEHOLDER_NUMBER && !signalled.has(Id);
  const sendSignal = async (found: Inspected): Promise<void> => {
    if (!needsSignal(found)) return;
    signalled.add(found.Id);
    await withTimeout(connection, kill(connection, found)).catch((error: unknown) => {
      signalled.delete(found.Id);
      throw error;
    });
  };
  return {
    withPlaceholder: (spec) =>
      endsByItself(spec, host) ? { ...spec, stopSignal: PLACEHOLDER } : spec,
    sendSignal,
    async watch(found) {
      if (isStopping(found)) await sendSignal(found);
      const conditions = "condition=stopping&condition=exited&interval=500ms";
      return needsSignal(found) ? `${LIBPOD}/containers/${found.Id}/wait?${conditions}` : undefined;
    },
    wasInterrupted: async (found) =>
      signalled.has(found.Id) ||
      (await endedBeforeRestart(connection, found)) ||
      (await wasSignalled(connection, found)),
    forget: (id) => void signalled.delete(id),
  };
}

/** Whether only events could show a `podman kill`, as before version 4.7, and they are off. */
export async function hidesKills(socketPath: string, version: string): Promise<boolean> {
  if (!/^4\.[0-6]\./.test(version)) return false;
  type Info = { readonly host?: { readonly eventLogger?: string } };
  const [info] = await query<Info>({ socketPath }, `${LIBPOD}/info`);
  return info?.host?.eventLogger === "none";
}

/** Podman clears `Running` as soon as a stop begins. Version 5 still calls the status `running`. */
export function isStopping({ State }: Inspected): boolean {
  return !State.Running && (State.Status === "stopping" || State.Status === "running");
}

function endsByItself({ labels }: ContainerSpec, host: string): boolean {
  const owner = readLabels(host, labels);
  return owner !== undefined && owner.kind !== "service";
}

const stopSignalOf = (config: object | undefined): string | undefined =>
  (config as { StopSignal?: string } | undefined)?.StopSignal;

async function kill({ docker }: Connection, { Id, Image }: Inspected): Promise<void> {
  const inspecting = docker.getImage(Image).inspect();
  const image = await inspecting.catch(() => undefined);
  await docker.getContainer(Id).kill({ signal: stopSignalOf(image?.Config) || "SIGTERM" });
}

/**
 * systemd signals containers without Podman's knowledge at a shutdown, and rootless ones also at
 * their user's last logout. Podman has a new socket afterwards. After a power failure, containers
 * have exit code 0 and no end time.
 */
async function endedBeforeRestart(connection: Connection, { State }: Inspected): Promise<boolean> {
  const { mtimeMs } = await stat(connection.socketPath);
  const now = connection.clock.now();
  // The socket's time is in the future if the clock was set back.
  const restartedAt = Math.max(now - uptime() * 1000, mtimeMs <= now ? mtimeMs : 0);
  return !(Date.parse(State.FinishedAt) > restartedAt);
}

/** Neither the flag nor the events say which signal Podman sent. */
async function wasSignalled(connection: Connection, { Id }: Inspected): Promise<boolean> {
  type Details = { readonly State?: { readonly StoppedByUser?: boolean } };
  const path = `${LIBPOD}/containers/${Id}/json`;
  const [details] = await query<Details>({ ...connection, rejectsServerErrors: true }, path);
  if (details?.State?.StoppedByUser) return true;
  const filters = JSON.stringify({ container: [Id], event: STOP_EVENTS });
  const search = new URLSearchParams({ since: "1", stream: "false", filters });
  // If events are switched off, the response can be an error with status 200.
  const events = await query<{ Action?: string }>(connection, `${LIBPOD}/events?${search}`);
  return events.some(({ Action = "" }) => STOP_EVENTS.includes(Action));
}
