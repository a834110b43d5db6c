import type { Engine } from "../engine.ts";
import type { Connection } from "./connection.ts";
import {
  containerStateOf,
  exitSignal,
  inspectContainer,
  inspectWhenReachable,
} from "./container-state.ts";
import { hasOldLogReader } from "./log-reader.ts";
import { followLog, pollLog } from "./logs.ts";
import { followLogFile, logFileOf } from "./podman-log.ts";

/** Podman garbles a log file that it follows, so the agent reads that file, or else polls it. */
export function followOutput(
  connection: Connection,
  { kind, version }: Pick<Engine, "kind" | "version">,
): Engine["follow"] {
  return async (id, take, position) => {
    const { signal } = position;
    const inspect = async () => containerStateOf(await inspectContainer(connection, id));
    const found = kind === "podman" && (await inspectWhenReachable(connection, id, signal));
    if (!found || found.HostConfig?.LogConfig?.Type === "journald") {
      const mayRepeat = kind === "docker" && hasOldLogReader(version);
      return followLog({ ...connection, inspect, mayRepeat }, id, take, position);
    }
    const path = await logFileOf(connection, found, position.from);
    const isRunning = containerStateOf(found)?.phase === "running";
    const exit = isRunning ? exitSignal(connection, id, signal) : AbortSignal.abort();
    if (path !== undefined) return followLogFile({ ...connection, path, exit }, take, position);
    const from = await pollLog({ ...connection, exit, version }, id, take, position);
    return followLog({ ...connection, inspect }, id, take, { from, signal });
  };
}
