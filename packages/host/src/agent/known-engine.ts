import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { queryInfo, queryVersion } from "../engine/docker/detect.ts";
import type { LimitKind } from "../engine/engine.ts";
import { messageOf } from "../engine/errors.ts";
import { StartError } from "../runtime/start-error.ts";

// An agent remembers its container engine, so that it can start while that engine is down and tell
// the server so. An engine that it has never reached is more likely a wrong setting.

const FILE = "engine.json";

const knownSchema = v.object({
  kind: v.picklist(["docker", "podman"]),
  socketPath: v.string(),
  version: v.string(),
  storageFolders: v.array(v.string()),
});

/** A container engine, as it was when it last responded. */
export type KnownEngine = v.InferOutput<typeof knownSchema>;

type EngineAddress = Pick<KnownEngine, "kind" | "socketPath">;

/** The engine that the agent with this data directory last reached, if any. */
export function lastEngine(dataDir: string): KnownEngine | undefined {
  try {
    return v.parse(knownSchema, JSON.parse(readFileSync(join(dataDir, FILE), "utf8")));
  } catch {
    return undefined;
  }
}

/**
 * Asks the engine about itself, including its kind: Podman also serves Docker's socket. If it is
 * down, returns what is remembered, with the `problem`.
 */
export async function reachEngine(
  { socketPath }: EngineAddress,
  dataDir: string,
): Promise<{
  readonly known: KnownEngine;
  readonly problem?: string;
  readonly unenforced?: readonly LimitKind[];
}> {
  const stored = lastEngine(dataDir);
  const last = stored?.socketPath === socketPath ? stored : undefined;
  try {
    const { kind, version } = await queryVersion(socketPath);
    const { folders, unenforced } = await queryInfo({ kind, socketPath, version });
    // An engine that is busy, as after a boot, may not report its storage folders in time.
    const storageFolders = folders.length > 0 ? [...folders] : (last?.storageFolders ?? []);
    return { known: { kind, socketPath, version, storageFolders }, unenforced };
  } catch (error) {
    if (last !== undefined) {
      // An earlier release stored the configured kind. Docker has had no version from 2 to 9.
      const kind = /^[2-9]\./.test(last.version) ? "podman" : last.kind;
      const problem = `${kind} is not available: ${messageOf(error).slice(0, 500)}`;
      return { known: { ...last, kind }, problem };
    }
    throw new StartError(
      "engine.unreachable",
      `cannot connect to a container engine on ${socketPath}`,
      "start Docker or Podman there, or name another socket",
      error,
    );
  }
}

/** Stores the engine for later starts, if it has changed. */
export function rememberEngine(known: KnownEngine, dataDir: string): void {
  const text = JSON.stringify(known);
  if (text === JSON.stringify(lastEngine(dataDir))) return;
  try {
    writeFileSync(join(dataDir, FILE), text, { mode: 0o600 });
  } catch {
    // A full disk must not keep the agent from starting.
  }
}
