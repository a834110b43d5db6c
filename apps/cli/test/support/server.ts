import { type ServerConfig, startServer } from "@mesh/fleet";
import { AGENT_PROTOCOL, createClient, type MeshClient } from "@mesh/protocol";
import type { Ran } from "./mesh.ts";
import { mesh, temporaryFolder } from "./mesh.ts";

/** A real server on a free port, its folder, and `mesh` pointed at it. */
export interface TestServer {
  readonly url: string;
  readonly client: MeshClient;
  readonly folder: string;
  /** Runs a command line against this server, with `folder` as the working directory. */
  readonly mesh: (argv: readonly string[], stdin?: string) => Promise<Ran>;
  /** Stops the server and starts another on the same data. */
  readonly restart: () => Promise<void>;
  readonly stop: () => Promise<void>;
}

export async function startTestServer(config: Partial<ServerConfig> = {}): Promise<TestServer> {
  const { now = () => Date.now() } = config;
  const folder = temporaryFolder();
  const start = (port: number) =>
    startServer({ dataDir: `${folder.path}/data`, dev: true, log: "silent", ...config, port });
  let server = await start(0);
  const { url, port } = server;
  const client = createClient({ baseUrl: url, fetch });
  return {
    url,
    client,
    folder: folder.path,
    mesh: (argv, stdin = "") =>
      mesh(argv, { env: { MESH_SERVER: url }, workingDirectory: folder.path, stdin, now }),
    restart: async () => {
      await server.stop();
      server = await start(port);
      // This process still holds connections to the server that has gone.
      await eventually(() => client.health().catch(() => undefined));
    },
    stop: async () => {
      await server.stop();
      folder.remove();
    },
  };
}

/** A clock that moves only when a test sets it. */
export function virtualClock(startsAt: number) {
  let now = startsAt;
  return {
    now: () => now,
    goTo(instant: number) {
      now = instant;
    },
  };
}

/** Polls until `probe` returns a value, because the server works in the background. */
export async function eventually<T>(probe: () => Promise<T | undefined>): Promise<T> {
  const until = Date.now() + 30_000;
  for (;;) {
    const result = await probe();
    if (result !== undefined) return result;
    if (Date.now() > until) throw new Error("the condition was not met within 30 s");
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Makes a node known and ready, as its agent would. */
export async function registerNode(client: MeshClient, node: string): Promise<void> {
  await client.register({
    node,
    labels: {},
    capacity: { cpuMillicores: 4000, memoryBytes: 2 ** 32 },
    engine: { kind: "simulated", version: "1" },
    agentVersion: "test",
    protocol: AGENT_PROTOCOL,
    zoneData: "test",
  });
  const status = { generation: 0, applied: true, current: true, problems: [] };
  await client.heartbeat({ node, status });
}

/**
 * Ends the task of `node` that is assigned next, with this exit code. `passTime` is called before
 * its start and before its end.
 */
export async function runNextTask(
  client: MeshClient,
  of: { node: string; exitCode: number; output?: string; passTime?: () => void },
): Promise<string> {
  const { node, exitCode, output, passTime = () => {} } = of;
  const task = await eventually(async () =>
    (await client.poll({ node })).tasks.find(({ desiredStatus }) => desiredStatus === "running"),
  );
  const { taskId } = task;
  const at = Date.now();
  const running = { status: "running", containerId: "c1" } as const;
  const stopped = { status: "stopped", exitCode } as const;
  const updates = [
    { report: running },
    { report: stopped, ...(output === undefined ? {} : { output }) },
  ];
  for (const [index, one] of updates.entries()) {
    passTime();
    const report = { kind: "task", id: `${taskId}/${index}`, at, taskId, ...one } as const;
    await client.report({ node, reports: [report] });
  }
  return taskId;
}
