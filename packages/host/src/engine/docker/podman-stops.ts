import { constants, uptime } from "node:os";
import type Dockerode from "dockerode";
import type { ContainerSpec } from "../engine.ts";
import { readLabels } from "../labels.ts";
import { type Connection, query, withTimeout } from "./connection.ts";
import type { DockerSpec } from "./create-options.ts";
import { podmanUnit } from "./podman-unit.ts";

// A container that Podman stopped looks like one that finished, if its program exits with 0 on the
// signal. Before version 4.7, Podman keeps no reliable record of a stop. There, a container that
// should end by itself gets a stop signal without an effect, and the agent sends the real one when
// it sees the state `stopping`.

const PLACEHOLDER = "SIGCONT";
/** Podman reports a stop signal by its number. */
const PLACEHOLDER_NUMBER = String(constants.signals[PLACEHOLDER]);
/** Podman's own API, which every version since 4 serves under this prefix. */
const LIBPOD = "/v4.0.0/libpod";
const STOP_EVENTS = ["kill", "stop"];

type Inspected = Dockerode.ContainerInspectInfo;

export interface PodmanStops {
  /** Adds what a container needs so that its stop can be told from its end. */
  prepare(spec: DockerSpec): Promise<DockerSpec>;
  /** Sends the real stop signal, once, to a container that has the placeholder. */
  sendSignal(found: Inspected): Promise<void>;
  /**
   * The path of a request that returns when a running container stops or begins to; `undefined` if
   * it needs no signal any more. Sends the signal if the stop has begun.
   */
  watch(found: Inspected): Promise<string | undefined>;
  /** Whether Podman, its unit or a shutdown may have ended this exited container. */
  wasInterrupted(found: Inspected): Promise<boolean>;
  forget(id: string): void;
}

export function podmanStops(connection: Connection, host: string, version: string): PodmanStops {
  const recordsStops = !/^([0-3]|4\.[0-6])\./.test(version);
  const unit = podmanUnit(connection);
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
    async prepare(spec) {
      if (!endsByItself(spec, host)) return spec;
      const labelled = { ...spec, extraLabels: await unit.labels() };
      return recordsStops ? labelled : { ...labelled, stopSignal: PLACEHOLDER };
    },
    sendSignal,
    async watch(found) {
      if (isStopping(found)) await sendSignal(found);
      const conditions = "condition=stopping&condition=exited&interval=500ms";
      return needsSignal(found) ? `${LIBPOD}/containers/${found.Id}/wait?${conditions}` : undefined;
    },
    wasInterrupted: async (found) =>
      signalled.has(found.Id) ||
      !hasEndedSinceBoot(connection, found) ||
      (await wasSignalled(connection, found)) ||
      (await unit.hasStopped(found)),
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

const stopSignalOf = (config: object | undefined): string | undefined =>
  (config as { StopSignal?: string } | undefined)?.StopSignal;

async function kill({ docker }: Connection, { Id, Image }: Inspected): Promise<void> {
  const inspecting = docker.getImage(Image).inspect();
  const image = await inspecting.catch(() => undefined);
  await docker.getContainer(Id).kill({ signal: stopSignalOf(image?.Config) || "SIGTERM" });
}

/**
 * A shutdown signals containers without Podman's knowledge. After a power failure, they have exit
 * code 0 and no end time.
 */
function hasEndedSinceBoot({ clock }: Connection, { State }: Inspected): boolean {
  return Date.parse(State.FinishedAt) > clock.now() - uptime() * 1000;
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
