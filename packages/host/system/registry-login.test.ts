import { mkdtempSync, rmSync } from "node:fs";
import { createServer, request, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { renderDeclaration } from "@mesh/declaration";
import type { TaskAssignment } from "@mesh/protocol";
import Dockerode from "dockerode";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { defaultBound } from "../src/agent/config.ts";
import { startHost } from "../src/agent/host.ts";
import { ownAccount } from "../src/containers/accounts.ts";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import type { RegistryCredentials } from "../src/engine/docker/registries.ts";
import { sqliteJournal } from "../src/journal/sqlite.ts";
import { moduleFiles } from "../src/modules/files.ts";
import { secretFile } from "../src/modules/step-secrets.ts";
import { type Clock, systemClock } from "../src/runtime/clock.ts";
import { silentLog } from "../src/runtime/log.ts";
import { secretFiles } from "../src/tasks/secrets.ts";
import { fakeServer } from "../test/support/fake-server.ts";
import { POLL } from "../test/support/shell-programs.ts";
import { moduleOf } from "../test/support/world.ts";

const socketPath = process.env.MESH_TEST_DOCKER_SOCKET ?? "";
const image = process.env.MESH_TEST_IMAGE ?? "";
const registry = process.env.MESH_TEST_REGISTRY ?? "";
const isThere = socketPath !== "" && image !== "" && registry !== "";
const LOGIN = { username: "atlas", password: "s3cret" };

if (!isThere) {
  describe("a registry with a password", () => {
    it.skipIf(true)(
      "NO DOCKER ENGINE OR REGISTRY: MESH_TEST_REGISTRY and others are not set",
      () => {
        expect(isThere).toBe(true);
      },
    );
  });
}

/** The test registry behind a password, on a port of its own, so that nothing is pulled yet. */
function guardedRegistry(): Promise<Server> {
  const wanted = `Basic ${Buffer.from(`${LOGIN.username}:${LOGIN.password}`).toString("base64")}`;
  const [host = "", port] = registry.split(":");
  const server = createServer((incoming, outgoing) => {
    if (incoming.headers.authorization !== wanted) {
      outgoing.writeHead(401, { "www-authenticate": 'Basic realm="test"' });
      outgoing.end(
        JSON.stringify({ errors: [{ code: "UNAUTHORIZED", message: "authentication required" }] }),
      );
      return;
    }
    const { authorization: _, ...headers } = incoming.headers;
    const forward = request(
      { host, port, method: incoming.method ?? "GET", path: incoming.url ?? "/", headers },
      (response) => {
        outgoing.writeHead(response.statusCode ?? 502, response.headers);
        response.pipe(outgoing);
      },
    );
    incoming.pipe(forward);
  });
  return new Promise((resolve) => server.listen(0, "127.0.0.1", () => resolve(server)));
}

/** Wall time that stands still just before a minute, until `resume`. */
function beforeMinute(): Clock & { resume(): void } {
  const clock = systemClock();
  const stoppedAt = Math.ceil(clock.now() / 60_000) * 60_000 - 100;
  let offset: number | undefined;
  return {
    ...clock,
    now: () => (offset === undefined ? stoppedAt : clock.now() + offset),
    resume() {
      offset = stoppedAt - clock.now();
    },
  };
}

function modulesOf(image: string) {
  const container = { type: "container", image, command: ["sh", "-c", "exit 0"] } as const;
  const modules = [
    moduleOf("web", { ...container, name: "web", command: ["sh", "-c", "sleep 600"] }),
    moduleOf("sync", { ...container, name: "sync", schedule: "* * * * *" }),
  ];
  return renderDeclaration(modules, { node: "n1", generation: 1 });
}

function taskOf(image: string): TaskAssignment {
  return {
    taskId: "t1",
    jobId: "j1",
    jobName: "report",
    namespace: "default",
    attempt: 1,
    desiredStatus: "running",
    work: { image, command: ["true"], cpuMillicores: 100, memoryBytes: 64 * 1024 * 1024 },
  };
}

async function runEachKind(credentials: RegistryCredentials, guarded: string) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-login-"));
  const clock = beforeMinute();
  const server = fakeServer({ clock });
  const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  const journal = sqliteJournal(join(folder, "journal.sqlite"));
  const host = startHost({
    settings: {
      node: "n1",
      host: `login-${process.pid}-${Object.keys(credentials).length}`,
      agentId: "agent-1",
      labels: {},
      capacity: { cpuMillicores: 1000, memoryBytes: 1024 ** 3 },
      bound: defaultBound("n1"),
      defaults: { cpuMillicores: 500, memoryBytes: 64 * 1024 * 1024, pids: 32 },
      output: { wholeCharacters: 1000, charactersPerSecond: 1000 },
      stopGraceSeconds: 1,
      pruneImagesAfterSeconds: "never",
      offers: { folders: new Map(), networks: new Map(), users: new Map(), ownFolders: [] },
      volumesFolder: join(folder, "volumes"),
      secretsFolder: join(folder, "secrets"),
      agentVersion: "test",
      zoneData: "test",
    },
    engine: dockerEngine({ kind: "docker", socketPath, version: "test", clock, credentials }),
    journal,
    clock,
    files: moduleFiles({ roots: ["/var/lib/mesh"], prefix: folder, chown: false }),
    accounts: ownAccount(owner),
    secretStore: secretFile(join(folder, "step-secrets.json")),
    secrets: secretFiles(join(folder, "secrets")),
    checkFolder: async (_, { path }) => path,
    checkDisks: () => undefined,
    client: server.client,
    log: silentLog,
  });
  server.declare(modulesOf(guarded));
  server.setTasks([taskOf(guarded)]);
  const ended = () =>
    server
      .reports()
      .some((one) => one.kind === "run" && /succeeded|failed/.test(one.record.outcome)) &&
    server.reports().some((one) => one.kind === "task" && /stopped|failed/.test(one.report.status));
  await expect.poll(() => journal.schedules(), POLL).toHaveLength(1);
  clock.resume();
  await expect.poll(ended, POLL).toBe(true);
  const status = await vi.waitUntil(() => {
    const now = host.status();
    return (now.current || now.problems.length > 0) && now;
  }, POLL);
  await host.stop({ stopWorkloads: true });
  rmSync(folder, { recursive: true, force: true });
  const ends = server.reports();
  return {
    status,
    run: ends.flatMap((one) =>
      one.kind === "run" && one.record.outcome !== "started" ? [one.record] : [],
    )[0],
    task: ends.flatMap((one) =>
      one.kind === "task" && one.report.status !== "running" ? [one.report] : [],
    )[0],
  };
}

describe.runIf(isThere)("a registry with a password (S6)", () => {
  let server: Server;
  let guarded: string;
  let address: string;

  beforeAll(async () => {
    server = await guardedRegistry();
    address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    guarded = image.replace(/^[^/]+/, address);
  });

  afterAll(async () => {
    await new Dockerode({ socketPath })
      .getImage(guarded)
      .remove({ force: true })
      .catch(() => undefined);
    server.close();
  });

  it("without the host's credentials each kind is a failed start that says so", async () => {
    const { status, run, task } = await runEachKind({}, guarded);
    const text = /credentials for 127\.0\.0\.1/;
    expect(status).toMatchObject({
      applied: false,
      problems: [{ code: "container.never-started" }],
    });
    expect(status.problems[0]?.message).toMatch(text);
    expect(run).toMatchObject({
      outcome: "failed",
      reason: "neverStarted",
      message: expect.stringMatching(text),
    });
    expect(task).toMatchObject({
      status: "failed",
      reason: "neverStarted",
      message: expect.stringMatching(text),
    });
  });

  it("with them a service, a schedule and a Job's task all start", async () => {
    const { status, run, task } = await runEachKind({ [address]: LOGIN }, guarded);
    expect(status).toMatchObject({ applied: true, current: true });
    expect(run).toMatchObject({ outcome: "succeeded", exitCode: 0 });
    expect(task).toEqual({ status: "stopped", exitCode: 0 });
  });
});
