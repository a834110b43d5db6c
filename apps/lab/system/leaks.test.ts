import { randomBytes } from "node:crypto";
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { eventually, startWorld, type World } from "../src/index.ts";
import { filesIn, foundByNobody, onEngine, services, untilExists } from "./scenario.ts";

const READER = "reader-of-the-lab";
/** Every secret value begins with this. */
const MARKER = randomBytes(8).toString("hex");

onEngine("secrets", () => {
  it.each(["docker", "raw-exec"])("reach no other user and no reader, on %s", async (kind) => {
    process.umask(0o022);
    const environment = { MESH_READ_ONLY_TOKENS: `reader:${READER}` };
    const world = await startWorld(services, { environment });
    onTestFinished(world.stop);
    const { folder } = world;
    const signals = join(folder, "signals");
    mkdirSync(signals);
    chmodSync(folder, 0o755);
    const { agent } = await world.addNode("ams", {
      ...(kind === "raw-exec" && { engine: { kind } }),
      offers: { folders: { signals: { path: signals } } },
    });
    const manifests = await startWork(world, signals);
    const control = join(folder, "control");
    writeFileSync(control, MARKER);
    expect(foundByNobody(folder, MARKER)).toEqual([control]);

    writeFileSync(join(signals, "go"), "");
    await reaches(world, "dump", "succeeded");
    expect(await responsesToReader(world, manifests)).toEqual([]);
    expect(await world.mesh("backup", "backup.db")).toMatchObject({ code: 0 });
    await agent.stop();
    await world.server.kill();
    expect(foundByNobody(folder, MARKER)).toEqual([control]);
    const holders = filesIn(folder).filter((file) => readFileSync(file).includes(MARKER));
    for (const name of ["journal.sqlite", "mesh.db", "backup.db", "step-secrets", "dump.sql"]) {
      expect(holders.join()).toContain(name);
    }
  });
});

const reaches = ({ client }: World, name: string, status: string) =>
  eventually(`${name} to be ${status}`, async () => {
    const { job } = (await client.job("default", name)).state;
    return job.status === status || undefined;
  });

/**
 * Runs a module's steps and a Job that fails, and starts a Job that waits for the file `go`. Each
 * checks that it has its secrets. Returns, by kind, a manifest that differs from the stored one.
 */
async function startWork(world: World, signals: string): Promise<Record<string, object>> {
  const { client, image } = world;
  await client.setSecret("default", "key", { value: `${MARKER}-file` });
  await client.setSecret("default", "db", { password: `${MARKER}-variable` });
  const variable = { name: "db", key: "password", env: "DB_PASSWORD" };
  const shell = (line: string) => ["sh", "-ec", line];

  const path = "/etc/mesh/shop";
  const file = (name: string, more = {}) =>
    ({ type: "file", path: `${path}/${name}`, content: `${MARKER}-${name}\n`, ...more }) as const;
  const step = (name: string, line: string) => ({
    type: "container",
    name,
    image,
    "run-once": true,
    command: shell(line),
    secrets: [variable],
    volumes: [{ source: path, target: "/config", readOnly: true }],
  });
  const resources = [
    { type: "directory", path, mode: "0755" },
    file("strict.conf", { mode: "0600" }),
    file("default.conf"),
    step("migrate", 'grep -q strict "$MESH_ROOT/config/strict.conf"; test -n "$DB_PASSWORD"'),
    step("broken", "exit 3"),
  ];
  const module = { kind: "Module", module: "shop", version: 1, resources };
  await world.apply(JSON.stringify(module));
  await client.assignModule("shop", "ams");

  const work = { image, secrets: [{ name: "key" }, variable] };
  const dump = `cat "$MESH_SECRETS/key" >"$MESH_ROOT/data/dump.sql"; test -n "$DB_PASSWORD"
    echo dumped; ${untilExists(join(signals, "go"))}`;
  const mounts = {
    volumeClaims: [{ claim: "data", target: "/data" }],
    hostFolders: [{ name: "signals", target: signals, readOnly: true }],
  };
  await world.apply(JSON.stringify({ name: "dump", ...work, command: shell(dump), ...mounts }));
  const jobTemplate = { ...work, command: shell("exit 3") };
  const cronJob = { kind: "CronJob", name: "nightly", schedule: "0 3 * * *", jobTemplate };
  await world.apply(JSON.stringify(cronJob));
  await world.apply(JSON.stringify({ name: "broken", ...jobTemplate }));
  await reaches(world, "broken", "failed");
  await expect
    .poll(async () => (await world.mesh("logs", "dump")).stdout, { timeout: 60_000 })
    .toBe("dumped\n");
  const outcomes = async () =>
    Object.fromEntries(
      (await client.moduleSteps("shop")).map((one) => [one.container, one.record]),
    );
  await expect
    .poll(outcomes, { timeout: 60_000 })
    .toMatchObject({ migrate: { exitCode: 0 }, broken: { exitCode: 3 } });
  return {
    modules: { ...module, resources: resources.slice(0, 1) },
    cronjobs: { ...cronJob, schedule: "0 4 * * *" },
    jobs: { kind: "Job", ...jobTemplate, command: shell("exit 4") },
  };
}

interface Operation {
  readonly parameters?: readonly { name: string; in: string; required?: boolean }[];
}

/** Calls every route of the OpenAPI document, and returns the requests that reveal a secret. */
async function responsesToReader(
  { client, operator }: World,
  manifests: Record<string, object>,
): Promise<string[]> {
  const runs = [
    ...(await client.tasks("default")).map(({ task }) => task.id),
    ...(await client.moduleSteps("shop")).map(({ runId }) => runId),
  ];
  /** By the path segment before a parameter, what the parameter can name. */
  const names: Record<string, readonly string[]> = {
    namespaces: ["default"],
    jobs: ["dump", "broken"],
    runs: ["dump", "broken"],
    cronjobs: ["nightly"],
    schedules: ["nightly"],
    modules: ["shop"],
    nodes: ["ams"],
    secrets: ["key", "db"],
    claims: ["data"],
    output: runs,
  };
  const expand = (path: string): string[] => {
    const [parameter, kind = ""] = /(?<=(\w+)\/)\{\w+\}/.exec(path) ?? [];
    if (parameter === undefined) return [path];
    expect(Object.keys(names), path).toContain(kind);
    return (names[kind] ?? []).flatMap((name) => expand(path.replace(parameter, name)));
  };
  const ago = (minutes: number) => new Date(Date.now() - minutes * 60_000).toISOString();
  const values: Record<string, string> = {
    from: ago(10),
    to: ago(0),
    preview: "true",
    replace: "true",
  };
  const document = await (await fetch(`${operator.MESH_SERVER}/openapi.json`)).json();
  const { paths } = document as { paths: Record<string, Record<string, Operation>> };
  const leaks: string[] = [];
  for (const [template, operations] of Object.entries(paths)) {
    for (const [method, { parameters = [] }] of Object.entries(operations)) {
      const query = parameters
        .filter(
          (one) => one.in === "query" && (one.required || /^(?:preview|replace)$/.test(one.name)),
        )
        .map(({ name }) => `${name}=${values[name]}`);
      const isPreview = query.includes("preview=true");
      for (const path of expand(template)) {
        const [kind = "", name] = path.split("/").slice(-2);
        const body = isPreview
          ? { ...(manifests[kind] ?? { owner: "a", keep: [] }), ...(kind === "jobs" && { name }) }
          : undefined;
        const url = `${operator.MESH_SERVER}${path}?${query.join("&")}`;
        const { status, text } = await sendAsReader(method, url, body);
        // A request that fails would make the search pointless.
        const isAllowed = (method === "get" && path !== "/v1/backup") || isPreview;
        expect([method, url, status]).toEqual([method, url, isAllowed ? 200 : 403]);
        if (text.includes(MARKER)) leaks.push(`${method} ${path}`);
      }
    }
  }
  return leaks;
}

async function sendAsReader(method: string, url: string, body: object | undefined) {
  const response = await fetch(url, {
    method: method.toUpperCase(),
    headers: {
      authorization: `Bearer ${READER}`,
      ...(body && { "content-type": "application/json" }),
    },
    ...(body && { body: JSON.stringify(body) }),
  });
  const isEndless = response.headers.get("content-type")?.startsWith("text/event-stream");
  let text = "";
  for await (const part of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += part;
    if (isEndless) break;
  }
  return { status: response.status, text };
}
