import { parseArgs } from "node:util";
import { type AgentConfig, findEngine, isStartError, lastEngine, startAgent } from "@mesh/host";
import { noEngine, readHostConfig } from "./host-file.ts";

const USAGE = `usage: mesh-agent [--config FILE]

Settings also come from MESH_NODE, MESH_SERVER, MESH_TOKEN, MESH_JOIN_TOKEN,
MESH_AGENT_DATA_DIR, MESH_ENGINE_SOCKET and MESH_HOST_PREFIX; these override the file.
See docs/reference/configuration.md.`;

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { config: { type: "string" }, help: { type: "boolean", short: "h" } },
  });
  if (values.help) return console.log(USAGE);
  const config = readHostConfig(values.config, process.env);
  const agent = await startAgent({
    ...config,
    engine: config.engine ?? (await anyEngine(values.config, config.dataDir)),
  });
  const asked = new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, resolve);
  });
  await Promise.race([
    asked,
    agent.failed.then(() => {
      process.exitCode = 1;
    }),
  ]);
  // Containers go on: the next start adopts them.
  await agent.stop();
  // A pending engine call, such as a pull, would keep the process alive.
  process.exit();
}

async function anyEngine(
  file: string | undefined,
  dataDir: string,
): Promise<AgentConfig["engine"]> {
  const found = (await findEngine()) ?? lastEngine(dataDir);
  if (found !== undefined) return found;
  throw noEngine(file);
}

main().catch((error: unknown) => {
  const { code, message } = error as { code?: unknown; message?: unknown };
  const isUsage = typeof code === "string" && code.startsWith("ERR_PARSE_ARGS");
  if (isStartError(error)) console.error(`mesh-agent: ${error.message}\nhelp: ${error.help}`);
  else console.error(isUsage ? `mesh-agent: ${message}\n${USAGE}` : error);
  process.exitCode = 1;
});
