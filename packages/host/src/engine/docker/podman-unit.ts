import { realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { StartError } from "../../runtime/start-error.ts";
import type { Labels } from "../engine.ts";
import { type Connection, query, withTimeout } from "./connection.ts";
import { readUnit, type Systemd, systemdAt, type UnitState } from "./systemd.ts";

// Since Podman 5.8, podman-restart.service stops all containers with `stop --service`, which leaves
// no reliable record. A package upgrade can restart that unit. Only systemd knows when it did.

const UNIT_PATH = "/org/freedesktop/systemd1/unit/podman_2drestart_2eservice";
/**
 * When the unit had started, if it was active at a container's creation. systemd forgets a stopped
 * unit that is not enabled, and then only this label shows the stop.
 */
const STARTED_LABEL = "mesh.podmanUnitStartedAt";
/** A new container waits this long for systemd, and otherwise gets the last known label. */
const LABEL_WAIT_MS = 2_000;
const BEFORE_5_8 = /^([0-4]|5\.[0-7])\./;

type Machine = Pick<Connection, "clock" | "socketPath">;

interface PodmanInfo {
  readonly CgroupDriver?: string;
  readonly SecurityOptions?: readonly string[] | null;
}

interface Exited {
  readonly State: { readonly StartedAt: string; readonly FinishedAt: string };
  readonly Config?: { readonly Labels?: Labels };
}

export interface PodmanUnit {
  /** The labels that a new container needs for `hasStopped`. */
  labels(): Promise<Labels>;
  /**
   * Whether the unit or its systemd stopped this container, or may have. systemd records only the
   * last stop, so a container that exited before it also counts: an earlier stop may have ended it.
   * Rejects if systemd cannot or will not answer.
   */
  hasStopped(container: Exited): Promise<boolean>;
  /** Rejects with a `StartError` if the unit can stop containers, and is inaccessible. */
  checkAccess(): Promise<void>;
}

export function podmanUnit({ clock, socketPath }: Machine): PodmanUnit {
  const ask = async <T>(path: string): Promise<T | undefined> =>
    (await query<T>({ socketPath, rejectsServerErrors: true }, path))[0];
  let info: PodmanInfo | undefined;
  let lastLabels: Labels = {};
  /** Returns `undefined` if systemd is inaccessible, and no unit can stop all containers. */
  const readState = async (): Promise<UnitState | undefined> => {
    info ??= await ask<PodmanInfo>("/info");
    const { systemd, runsContainers } = await locateSystemd(socketPath, info ?? {});
    const unit = await readUnit(systemd, UNIT_PATH, clock);
    if (unit !== undefined) return runsContainers ? unit : { ...unit, systemdStartedAt: 0 };
    // An agent in a container does not see systemd's files. Outside Linux, Podman runs in a virtual
    // machine of its own.
    const usesHostSystemd = info?.CgroupDriver === "systemd" && process.platform === "linux";
    if (!systemd.isRunning && !usesHostSystemd) return undefined;
    // Asked each time, because Podman can be upgraded under a running agent.
    if (BEFORE_5_8.test((await ask<{ Version: string }>("/version"))?.Version ?? ""))
      return undefined;
    throw noAccess(systemd);
  };
  return {
    async labels() {
      const update = async (): Promise<void> => {
        const { startedAt = 0, stopBeganAt = 0 } = (await readState()) ?? {};
        lastLabels = startedAt > stopBeganAt ? { [STARTED_LABEL]: `${startedAt}` } : {};
      };
      await withTimeout({ clock }, update(), LABEL_WAIT_MS).catch(() => undefined);
      return lastLabels;
    },
    async hasStopped(container) {
      const unit = await readState();
      return unit !== undefined && mayHaveStopped(unit, container);
    },
    async checkAccess() {
      // Any other failure may be temporary, and is reported when an exit has to wait for it.
      const failure = await readState().catch((error: unknown) => error);
      if (failure instanceof StartError) throw failure;
    },
  };
}

function mayHaveStopped(unit: UnitState, { State, Config }: Exited): boolean {
  const { stopCommands, stopBeganAt, stopEndedAt } = unit;
  const [startedAt, finishedAt] = [Date.parse(State.StartedAt), Date.parse(State.FinishedAt)];
  // A user's systemd ends that user's containers when it stops, as at the last logout.
  if (startedAt < unit.systemdStartedAt) return true;
  if (!stopCommands.some(([, words]) => words.includes("--service"))) return false;
  if (stopBeganAt === 0) {
    const before = Config?.Labels?.[STARTED_LABEL];
    return before !== undefined && before !== `${unit.startedAt}`;
  }
  const isUnderWay = stopEndedAt < stopBeganAt;
  // Podman lists the containers after the stop has begun, so it can also stop a newer one.
  return isUnderWay || startedAt < stopBeganAt || finishedAt <= stopEndedAt;
}

function noAccess({ privateSocket, busSocket, uid }: Systemd): StartError {
  const who = "as root or as the user who runs Podman";
  // A user's bus admits no other user, and a rootless container hides who the agent is.
  const help =
    uid === undefined
      ? `run the agent ${who}, or install D-Bus; if the agent runs in a container, ` +
        `mount ${dirname(privateSocket)} into it at the same path`
      : `run the agent outside a container, ${who}`;
  return new StartError(
    "engine.systemd",
    `no access to systemd on ${privateSocket} or ${busSocket}, ` +
      "so a Job that podman-restart.service stops would look like a success",
    help,
  );
}

/**
 * Looks in the `run` folder that holds Podman's socket, or else in `/run`. A rootless Podman has
 * its unit in the systemd of its user, who owns the socket.
 */
async function locateSystemd(
  socketPath: string,
  info: PodmanInfo,
): Promise<{ systemd: Systemd; runsContainers: boolean }> {
  const target = await realpath(socketPath);
  const [, run = "/run", uidInPath] = /^(.*\/run)\/(?:user\/(\d+)\/)?/.exec(target) ?? [];
  const isRootless = info.SecurityOptions?.includes("name=rootless");
  const uid = uidInPath ?? (isRootless ? String((await stat(target)).uid) : undefined);
  // A rootless Podman can also run apart from its user's systemd, which then starts at a login.
  const runsContainers = uid === uidInPath || info.CgroupDriver === "systemd";
  return { systemd: systemdAt(run, uid), runsContainers };
}
