import { realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { StartError } from "../../runtime/start-error.ts";
import { type Connection, query } from "./connection.ts";
import { readUnitStops, type Systemd, systemdAt, type UnitStops } from "./systemd.ts";

// Since Podman 5.8, podman-restart.service stops all containers with `stop --service`, which leaves
// no reliable record. A package upgrade can restart that unit. Only systemd knows when it did.

const UNIT_PATH = "/org/freedesktop/systemd1/unit/podman_2drestart_2eservice";
const BEFORE_5_8 = /^([0-4]|5\.[0-7])\./;

type Machine = Pick<Connection, "clock" | "socketPath">;

interface PodmanInfo {
  readonly CgroupDriver?: string;
  readonly SecurityOptions?: readonly string[] | null;
}

export interface PodmanUnit {
  /**
   * Whether the unit stopped this exited container, or may have. systemd records only the last
   * stop, so a container that exited before it also counts: an earlier stop may have ended it.
   * Rejects if systemd cannot or will not answer.
   */
  hasStopped(state: { readonly StartedAt: string; readonly FinishedAt: string }): Promise<boolean>;
  /** Rejects with a `StartError` if the unit can stop containers, and is inaccessible. */
  checkAccess(): Promise<void>;
}

export function podmanUnit({ clock, socketPath }: Machine): PodmanUnit {
  const ask = async <T>(path: string): Promise<T | undefined> =>
    (await query<T>({ socketPath, rejectsServerErrors: true }, path))[0];
  let info: PodmanInfo | undefined;
  /** Returns `undefined` if there is no unit that stops all containers. */
  const readStops = async (): Promise<UnitStops | undefined> => {
    info ??= (await ask<PodmanInfo>("/info")) ?? {};
    const systemd = await locateSystemd(socketPath, info);
    const stops = await readUnitStops(systemd, UNIT_PATH, clock);
    if (stops !== undefined) {
      return stops.commands.some(([, words]) => words.includes("--service")) ? stops : undefined;
    }
    // An agent in a container does not see systemd's files. Outside Linux, Podman runs in a virtual
    // machine of its own.
    const usesHostSystemd = info.CgroupDriver === "systemd" && process.platform === "linux";
    if (!systemd.isRunning && !usesHostSystemd) return undefined;
    // Asked each time, because Podman can be upgraded under a running agent.
    if (BEFORE_5_8.test((await ask<{ Version: string }>("/version"))?.Version ?? ""))
      return undefined;
    throw noAccess(systemd);
  };
  return {
    async hasStopped({ StartedAt, FinishedAt }) {
      const { beganAt = 0, endedAt = 0 } = (await readStops()) ?? {};
      if (beganAt === 0) return false;
      const isUnderWay = endedAt < beganAt;
      // Podman lists the containers after the stop has begun, so it can also stop a newer one.
      return isUnderWay || Date.parse(StartedAt) < beganAt || Date.parse(FinishedAt) <= endedAt;
    },
    async checkAccess() {
      // Any other failure can pass, and is reported when an exit has to wait for it.
      const failure = await readStops().catch((error: unknown) => error);
      if (failure instanceof StartError) throw failure;
    },
  };
}

function noAccess({ privateSocket, busSocket }: Systemd): StartError {
  return new StartError(
    "engine.systemd",
    `no access to systemd on ${privateSocket} or ${busSocket}, ` +
      "so a Job that podman-restart.service stops would look like a success",
    "run the agent as root or as the user who runs Podman, or install D-Bus; if the agent runs " +
      `in a container, mount ${dirname(privateSocket)} into it at the same path`,
  );
}

/**
 * Looks in the `run` folder that holds Podman's socket, or else in `/run`. A rootless Podman has
 * its unit in the systemd of its user, who owns the socket.
 */
async function locateSystemd(socketPath: string, info: PodmanInfo): Promise<Systemd> {
  const target = await realpath(socketPath);
  const [, run = "/run", uidInPath] = /^(.*\/run)\/(?:user\/(\d+)\/)?/.exec(target) ?? [];
  const isRootless = info.SecurityOptions?.includes("name=rootless");
  return systemdAt(run, uidInPath ?? (isRootless ? String((await stat(target)).uid) : undefined));
}
