// Servers and agents as processes that can be killed, and a piece of network in front of them.
import { spawn } from "node:child_process";
import { mkdirSync, openSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { startLink } from "../dist/index.js";

const mainOf = (app) => fileURLToPath(new URL(`../../${app}/dist/main.js`, import.meta.url));

/** How long a program may take to end when it is asked to. */
const END_MS = 15_000;

/** A program that is started anew whenever it is killed. */
function program(app, { environment = {}, args = [], logFile }) {
  let child;
  let ended = Promise.resolve();
  const faults = [];
  const start = () => {
    const log = openSync(logFile, "a");
    const env = { ...process.env, ...environment };
    const own = spawn(process.execPath, [mainOf(app), ...args], {
      env,
      stdio: ["ignore", log, log],
    });
    child = own;
    ended = new Promise((resolve) => {
      own.on("exit", (code) => {
        if (code !== null && code !== 0)
          faults.push(`${app} ended by itself with ${code}: ${logFile}`);
        resolve();
      });
    });
  };
  start();
  return {
    faults,
    start,
    async end(signal) {
      const own = child;
      own.kill(signal);
      const late = setTimeout(() => {
        faults.push(`${app} had not ended ${END_MS / 1000} s after ${signal}: ${logFile}`);
        own.kill("SIGKILL");
      }, END_MS);
      await ended;
      clearTimeout(late);
    },
  };
}

/** Hands each connection to one of the servers that listen, as a load balancer does. */
async function balance(ports, random) {
  const sockets = new Set();
  const front = createServer((client) => {
    // Where no server listens at the moment, it waits for one.
    const attempt = () => {
      if (client.destroyed) return;
      const server = connect(ports[Math.floor(random.between(0, ports.length))], "127.0.0.1");
      server.once("error", () => setTimeout(attempt, 20));
      server.once("connect", () => {
        server.removeAllListeners("error");
        for (const [one, other] of [
          [client, server],
          [server, client],
        ]) {
          one.on("error", () => other.destroy());
          one.on("close", () => other.destroy());
        }
        client.pipe(server).pipe(client);
      });
    };
    sockets.add(client);
    client.on("error", () => {});
    client.on("close", () => sockets.delete(client));
    attempt();
  });
  await new Promise((resolve) => front.listen(0, "127.0.0.1", resolve));
  return {
    url: `http://127.0.0.1:${front.address().port}`,
    stop() {
      for (const socket of sockets) socket.destroy();
      front.close();
    },
  };
}

async function freePorts(count) {
  const taken = [];
  for (let i = 0; i < count; i += 1) {
    const server = createServer();
    await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
    taken.push(server);
  }
  const ports = taken.map((server) => server.address().port);
  for (const server of taken) server.close();
  return ports;
}

/** A link to a server on this machine, with the same URL through it. */
async function linkTo(address) {
  const url = new URL(address);
  const link = await startLink(Number(url.port || 5432));
  url.host = new URL(link.url).host;
  return { ...link, url: url.href.replace(/\/$/, "") };
}

/** `state` says where the servers keep it: settings as environment variables. */
export async function startWorld({ folder, state, servers, agents, random }) {
  const ports = await freePorts(servers);
  const common = { MESH_DEV: "1", MESH_LEASE_SECONDS: "10", MESH_LOG: "warn", ...state };
  common.MESH_DISCONNECT_TOLERANCE_SECONDS = "90";
  const database = state.MESH_DATABASE_URL && (await linkTo(state.MESH_DATABASE_URL));
  if (database) common.MESH_DATABASE_URL = database.url;
  const links = new Map();
  const all = ports.map((port) => ({
    ...program("server", {
      environment: { ...common, MESH_PORT: String(port) },
      logFile: join(folder, `server-${port}.log`),
    }),
    kind: "server",
  }));
  const front = await balance(ports, random);
  for (let i = 0; i < agents; i += 1) {
    const dataDir = join(folder, `agent-${i}`);
    mkdirSync(dataDir);
    const config = join(folder, `agent-${i}.json`);
    const link = await linkTo(front.url);
    links.set(`n${i}`, link);
    const settings = {
      ...{ node: `n${i}`, server: link.url, dataDir, hostPrefix: join(dataDir, "host") },
      ...{ engine: { kind: "raw-exec" }, capacity: { cpu: "8", memory: "8Gi" } },
      ...{ stopGraceSeconds: 1, log: "warn", labels: { host: `n${i}` } },
    };
    writeFileSync(config, JSON.stringify(settings));
    const logFile = join(folder, `agent-${i}.log`);
    all.push({ ...program("agent", { args: ["--config", config], logFile }), kind: "agent" });
  }
  return {
    url: front.url,
    programs: all,
    database,
    links,
    faults: () => all.flatMap(({ faults }) => faults),
    async stop() {
      await Promise.all(all.map((one) => one.end("SIGTERM")));
      for (const link of [database, ...links.values()]) await link?.stop();
      front.stop();
    },
  };
}
