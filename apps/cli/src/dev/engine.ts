import { platform } from "node:os";
import type { AgentConfig, RunningAgent } from "@mesh/host";
import { findEngine, startAgent } from "@mesh/host";
import { cannot } from "../errors/command-error.ts";
import type { Cleanup } from "./cleanup.ts";
import type { EngineChoice } from "./options.ts";

type Engine = AgentConfig["engine"];
type AgentBase = Omit<AgentConfig, "engine">;

export interface DevAgent {
  readonly agent: RunningAgent;
  /** A description of the engine, and the reason if it is `raw-exec`. */
  readonly description: readonly string[];
}

/** How long to pull the example's image before falling back to plain processes. */
const pullSeconds = 60;

/**
 * Starts the node's agent on a reachable container engine, if it has or can pull the example's
 * image. Otherwise it uses `raw-exec`, and explains what that means (R7).
 */
export async function startDevAgent(
  cleanup: Cleanup,
  base: AgentBase,
  { choice, image, print }: { choice: EngineChoice; image: string; print: (line: string) => void },
): Promise<DevAgent> {
  if (choice === "raw-exec") return onRawExec(cleanup, base, "requested with --engine raw-exec");
  const found = await findEngine();
  if (found === undefined || (choice !== "auto" && found.kind !== choice)) {
    if (choice === "auto") return onRawExec(cleanup, base, "no Docker Engine or Podman found");
    throw cannot(
      "dev.engine",
      `cannot connect to ${choice} on its socket`,
      "start it, or run mesh dev --engine raw-exec to do without containers",
    );
  }
  const { kind, socketPath, version } = found;
  const engine: Engine = { kind, socketPath };
  const { started: agent, stop } = await cleanup.track(startAgent({ ...base, engine }), stopAll);
  const problem = await imageProblem(agent, image, print);
  if (problem === undefined) return { agent, description: [`${kind} ${version} (${socketPath})`] };
  await stop();
  if (choice === "auto") {
    return onRawExec(
      cleanup,
      base,
      `${kind} ${version} is running, but cannot pull ${image}: ${problem}`,
    );
  }
  throw cannot(
    "dev.image",
    `${kind} has no image ${image} and cannot pull it: ${problem}`,
    "choose a local image with --image, or use --engine raw-exec",
  );
}

async function onRawExec(cleanup: Cleanup, base: AgentBase, why: string): Promise<DevAgent> {
  // Work runs as the calling user, because no other account can enter their private folder.
  const starting = startAgent({ ...base, engine: { kind: "raw-exec" }, accounts: "own" });
  const { started: agent } = await cleanup.track(starting, stopAll);
  return {
    agent,
    description: ["raw-exec (plain processes)", ...rawExecNotice(why, platform())],
  };
}

/** What running without containers means on this operating system. */
export function rawExecNotice(why: string, system: NodeJS.Platform): readonly string[] {
  if (system === "win32") {
    return [
      "Every Job will fail: a node needs Unix processes, which native Windows does not have.",
      "To run Jobs, start mesh dev in WSL 2.",
    ];
  }
  return [
    `Without containers: ${why}.`,
    "Jobs run as plain processes under your user: no image, no isolation, no limits.",
    "This is enough to try Mesh, but every Job needs a command.",
    "For containers, start Docker or Podman and run mesh dev without --engine.",
  ];
}

const stopAll = (agent: RunningAgent): Promise<void> => agent.stop({ stopWorkloads: true });

/** Why the engine has no such image, after trying to fetch it; `undefined` when it has it. */
async function imageProblem(
  agent: RunningAgent,
  image: string,
  print: (line: string) => void,
): Promise<string | undefined> {
  if (await agent.hasImage(image)) return undefined;
  print(`pulling ${image} (once; at most ${pullSeconds} s)`);
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<string>((resolve) => {
    timer = setTimeout(() => resolve(`timed out after ${pullSeconds} s`), pullSeconds * 1000);
  });
  try {
    const fetched = agent.pull(image).then(
      () => undefined,
      (error: unknown) => firstLine(error),
    );
    return await Promise.race([fetched, late]);
  } finally {
    clearTimeout(timer);
  }
}

function firstLine(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  return text.split("\n")[0] ?? text;
}
