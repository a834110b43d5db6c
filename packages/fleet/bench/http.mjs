// Whole Jobs over HTTP: created one by one by many callers, given to simulated nodes, reported.
// node bench/http.mjs [--jobs 20000] [--callers 32] [--nodes 4] [--database-url URL] [--servers 1]
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const main = fileURLToPath(new URL("../../../apps/server/dist/main.js", import.meta.url));
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;

/** Processor time that a process has used, in milliseconds. */
function cpuMs(pid) {
  const [, , , , , , , , , , , , , user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(
    " ",
  );
  return (Number(user) + Number(system)) * 10;
}

/** A server in a process of its own; resolves once it listens. */
function startServer(settings, program = main) {
  const environment = { ...process.env, MESH_DEV: "1", MESH_PORT: "0", ...settings };
  const child = spawn(process.execPath, [program], { env: environment });
  return new Promise((resolve, reject) => {
    let said = "";
    child.stderr.on("data", (data) => (said += data));
    child.on("exit", (code) => reject(new Error(`the server ended with ${code}: ${said}`)));
    child.stdout.on("data", (data) => {
      const url = /"url":"([^"]+)"/.exec(String(data))?.[1];
      if (url === undefined) return;
      const stop = () =>
        new Promise((ended) => {
          child.removeAllListeners("exit");
          child.on("exit", ended);
          child.kill("SIGTERM");
        });
      resolve({ url: new URL(url), stop, pid: child.pid });
    });
  });
}

const agent = new Agent({ keepAlive: true, maxSockets: 256 });

export const closeConnections = () => agent.destroy();

function post({ hostname, port }, path, value) {
  const body = JSON.stringify(value);
  const headers = { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
  return new Promise((resolve, reject) => {
    const sent = request({ hostname, port, path, method: "POST", agent, headers }, (answer) => {
      const parts = [];
      answer.on("data", (part) => parts.push(part));
      answer.on("end", () => {
        const text = Buffer.concat(parts).toString();
        if (answer.statusCode >= 300) reject(new Error(`${path}: ${answer.statusCode} ${text}`));
        else resolve(text === "" ? undefined : JSON.parse(text));
      });
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

/** A node whose tasks succeed at once. */
async function runNode(server, node, onEnd, isOver) {
  const capacity = { cpuMillicores: 20_000, memoryBytes: 2 ** 40 };
  const engine = { kind: "simulated", version: "1" };
  const about = { labels: {}, capacity, engine, agentVersion: "bench", zoneData: "bench" };
  await post(server, "/v1/agent/register", { node, protocol: 7, ...about });
  const status = { generation: 1, applied: true, current: true, problems: [] };
  const beat = setInterval(() => {
    post(server, "/v1/agent/heartbeat", { node, status }).catch(() => {});
  }, 5_000);
  let isCurrent = false;
  while (!isOver()) {
    const { tasks } = await post(server, "/v1/agent/work", { node, generation: 1, isCurrent });
    isCurrent = true;
    if (tasks.length === 0) continue;
    const at = Date.now();
    const reports = tasks.flatMap(({ taskId }) => [
      { kind: "task", id: `${taskId}/1`, at, taskId, report: { status: "running" } },
      { kind: "task", id: `${taskId}/2`, at, taskId, report: { status: "stopped", exitCode: 0 } },
    ]);
    for (let i = 0; i < reports.length; i += 500) {
      // As an agent does, whose work goes on while it reports.
      void post(server, "/v1/agent/reports", { node, reports: reports.slice(i, i + 500) })
        .then(({ acknowledged }) => onEnd(acknowledged.length / 2))
        .catch((error) => console.error(error.message));
    }
  }
  clearInterval(beat);
}

/** Creates Jobs one by one, from many callers. */
async function createJobs(servers, { jobs, callers }) {
  let next = 0;
  const call = async (caller) => {
    while (next < jobs) {
      const name = `j${next++}`;
      const spec = { name, image, resources: { cpu: "10m", memory: "16Mi" } };
      await post(servers[caller % servers.length].url, "/v1/namespaces/default/jobs", spec);
    }
  };
  await Promise.all(Array.from({ length: callers }, (_, caller) => call(caller)));
}

/** How many of the same requests a second a server answers that does nothing for them. */
export async function measureBare({ jobs, callers }) {
  const server = await startServer({}, fileURLToPath(new URL("bare.mjs", import.meta.url)));
  const begin = performance.now();
  await createJobs([server], { jobs, callers });
  const seconds = (performance.now() - begin) / 1000;
  await server.stop();
  return Math.round(jobs / seconds);
}

/** How many whole Jobs a second go through these servers. */
export async function measure({ jobs, callers, nodes, servers, settings }) {
  const started = [];
  for (let i = 0; i < servers; i += 1) started.push(await startServer(settings));
  let ended = 0;
  let done = () => {};
  const all = new Promise((resolve) => (done = resolve));
  const onEnd = (count) => {
    ended += count;
    if (ended >= jobs) done();
  };
  const isOver = () => ended >= jobs;
  for (let i = 0; i < nodes; i += 1) {
    runNode(started[i % servers].url, `n${i}`, onEnd, isOver).catch((error) => {
      if (!isOver()) throw error;
    });
  }
  const cpuBefore = started.reduce((sum, { pid }) => sum + cpuMs(pid), 0);
  const own = process.cpuUsage();
  const begin = performance.now();
  await createJobs(started, { jobs, callers });
  const created = performance.now();
  await all;
  const end = performance.now();
  const cpu = started.reduce((sum, { pid }) => sum + cpuMs(pid), 0) - cpuBefore;
  const callers_ = process.cpuUsage(own);
  for (const server of started) await server.stop();
  return {
    wholeJobsPerSecond: Math.round((jobs / (end - begin)) * 1000),
    createdPerSecond: Math.round((jobs / (created - begin)) * 1000),
    serverMsPerJob: Math.round((cpu / jobs) * 1000) / 1000,
    callersMsPerJob: Math.round((callers_.user + callers_.system) / jobs) / 1000,
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { values } = parseArgs({
    options: {
      jobs: { type: "string", default: "20000" },
      callers: { type: "string", default: "32" },
      nodes: { type: "string", default: "4" },
      servers: { type: "string", default: "1" },
      "database-url": { type: "string" },
    },
  });
  const folder = mkdtempSync(join(tmpdir(), "mesh-bench-"));
  const url = values["database-url"];
  const settings = url === undefined ? { MESH_DATA_DIR: folder } : { MESH_DATABASE_URL: url };
  const [jobs, callers, nodes, servers] = ["jobs", "callers", "nodes", "servers"].map((name) =>
    Number(values[name]),
  );
  try {
    console.log(await measure({ jobs, callers, nodes, servers, settings }));
  } finally {
    rmSync(folder, { recursive: true, force: true });
    closeConnections();
  }
}
