import { stat } from "node:fs/promises";
import { constants, uptime } from "node:os";
import type Dockerode from "dockerode";
import type { ContainerSpec } from "../engine.ts";
import { readLabels } from "../labels.ts";
import { type Connection, query, withTimeout } from "./connection.ts";
import type { DockerSpec } from "./create-options.ts";
import { LIBPOD, type PodmanSetup, recordsStops } from "./podman-setup.ts";

// A container that Podman stopped looks like one that finished, if its program exits with 0 on the
// signal. Where Podman does not record every stop, the container of a Job or run is therefore
// created with a stop signal that has no effect, and the agent sends the real one when it sees the
// state `stopping`.

const PLACEHOLDER = "SIGCONT";
/** Podman reports a stop signal by its number. */
const PLACEHOLDER_NUMBER = String(constants.signals[PLACEHOLDER]);
const STOP_EVENTS = ["kill", "stop"];

type Inspected = Dockerode.ContainerInspectInfo;

export interface PodmanStops {
  /** Replaces the stop signal if a stop could go unrecorded. A service's exit decides nothing. */
  withStopSignal(spec: DockerSpec): Promise<DockerSpec>;
  /** Sends the real stop signal, once per start, to a container that has the placeholder. */
  sendSignal(found: Inspected): Promise<void>;
  /**
   * The path of a request that returns when a running container exits or begins to stop;
   * `undefined` if it has no placeholder. During a stop, this sends the signal, and the request
   * returns at once, so that the caller also sees a restart.
   */
  watch(found: Inspected): Promise<string | undefined>;
  /** Whether Podman or a shutdown may have ended this exited container. */
  wasInterrupted(found: Inspected): Promise<boolean>;
  forget(id: string): void;
}

export function podmanStops(connection: Connection, setup: PodmanSetup, host: string): PodmanStops {
  /** By container, the starts that this agent has signalled. `podman restart` adds a start. */
  const signalled = new Map<string, Set<string>>();
  const sendSignal = async (found: Inspected): Promise<void> => {
    const starts = signalled.get(found.Id) ?? new Set();
    if (!hasPlaceholder(found) || starts.has(found.State.StartedAt)) return;
    signalled.set(found.Id, starts.add(found.State.StartedAt));
    await withTimeout(connection, kill(connection, found)).catch((error: unknown) => {
      starts.delete(found.State.StartedAt);
      throw error;
    });
  };
  return {
    async withStopSignal(spec) {
      const isNeeded = endsByItself(spec, host) && !(await recordsStops(setup));
      return isNeeded ? { ...spec, stopSignal: PLACEHOLDER } : spec;
    },
    sendSignal,
    async watch(found) {
      if (isStopping(found)) await sendSignal(found);
      if (!hasPlaceholder(found)) return undefined;
      const conditions = "condition=stopping&condition=exited&interval=500ms";
      return `${LIBPOD}/containers/${found.Id}/wait?${conditions}`;
    },
    wasInterrupted: async (found) =>
      Boolean(signalled.get(found.Id)?.size) ||
      (await endedBeforeRestart(connection, found)) ||
      (await wasSignalled(connection, found)),
    forget: (id) => void signalled.delete(id),
  };
}

/** Podman clears `Running` as soon as a stop begins. Version 5 still calls the status `running`. */
export function isStopping({ State }: Inspected): boolean {
  return !State.Running && (State.Status === "stopping" || State.Status === "running");
}

function endsByItself({ labels }: ContainerSpec, host: string): boolean {
  const owner = readLabels(host, labels);
  return owner !== undefined && owner.kind !== "service";
}

const hasPlaceholder = ({ Config }: Inspected): boolean =>
  stopSignalOf(Config) === PLACEHOLDER_NUMBER;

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

/**
 * Neither the flag nor the events say which signal Podman sent. `podman restart` clears the flag
 * when it starts the exited container again, and a removal deletes it.
 */
async function wasSignalled(connection: Connection, { Id }: Inspected): Promise<boolean> {
  type Details = {
    readonly State?: { readonly StoppedByUser?: boolean; readonly Running?: boolean };
  };
  const path = `${LIBPOD}/containers/${Id}/json`;
  const [details] = await query<Details>({ ...connection, rejectsServerErrors: true }, path);
  if (details === undefined || details.State?.StoppedByUser || details.State?.Running) return true;
  const filters = JSON.stringify({ container: [Id], event: STOP_EVENTS });
  const search = new URLSearchParams({ since: "1", stream: "false", filters });
  // If events are switched off, the response can be an error with status 200.
  const events = await query<{ Action?: string }>(connection, `${LIBPOD}/events?${search}`);
  return events.some(({ Action = "" }) => STOP_EVENTS.includes(Action));
}
