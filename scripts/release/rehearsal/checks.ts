// What a user does in a project after installing Mesh.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type CommandOptions, run } from "../command.ts";
import { root } from "../workspaces.ts";
import { fetchText, freeAddress, type Service, startService } from "./services.ts";

export type Project = Required<CommandOptions>;
/** An executable, and the arguments that come before a script. */
export type Runtime = readonly [string, ...string[]];

const FORMATS = {
  "esm.mjs": ["--format=esm"],
  "commonjs.cjs": ["--format=cjs"],
  "bundle.cjs": ["--format=cjs", "--bundle"],
};
/** npx must fail rather than download a missing command. */
const LOCAL = ["--no", "--offline", "--"];

/** Runs the consumer in every format on every runtime. Imports begin with `prefix`. */
export async function checkLibraries(
  project: Project,
  runtimes: readonly Runtime[],
  prefix: string,
): Promise<void> {
  const source = readFileSync(join(import.meta.dirname, "consumer.ts"), "utf8");
  writeFileSync(join(project.cwd, "consumer.ts"), source.replaceAll("@mesh/", prefix));
  const types = ["--typeRoots", join(root, "node_modules/@types"), "--types", "node"];
  await run(
    "tsc",
    ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", ...types, "consumer.ts"],
    project,
  );
  for (const [file, flags] of Object.entries(FORMATS)) {
    await run(
      "esbuild",
      ["consumer.ts", "--platform=node", `--outfile=${file}`, ...flags],
      project,
    );
    for (const [command, ...args] of runtimes) {
      assert.equal(
        await run(command, [...args, file], project),
        "ok\n",
        `${command} ${file} did not finish`,
      );
    }
  }
}

/** The NestJS module provides a scheduler, whether it is imported or required. */
export async function checkNest(project: Project, prefix: string): Promise<void> {
  for (const load of ["require", "await import"]) {
    const script = `(async () => {
      const { MeshModule, SCHEDULER } = ${load}("${prefix}nestjs");
      const { memoryStore } = ${load}("${prefix}scheduler/testing");
      const { NestFactory } = ${load}("@nestjs/core");
      const root = MeshModule.forRoot({ store: memoryStore(Date.now), work: { ping() {} } });
      const app = await NestFactory.createApplicationContext(root, { logger: ["error"] });
      console.log((await app.get(SCHEDULER).workers())[0].handlers.join());
      await app.close();
    })()`;
    assert.equal(await run(process.execPath, ["-e", script], project), "ping\n");
  }
}

/** Every relative link in the pages of an installed package leads to one of its files. */
export function checkManual(project: Project, names: readonly string[]): void {
  for (const name of names) {
    const folder = realpathSync(join(project.cwd, "node_modules", name));
    const pages = readdirSync(join(folder, "docs"), { recursive: true, encoding: "utf8" })
      .filter((path) => path.endsWith(".md"))
      .map((path) => join("docs", path));
    const broken = ["README.md", ...pages].flatMap((page) => {
      const text = readFileSync(join(folder, page), "utf8");
      const links = text.match(/(?<=\]\()(?![a-z]+:)[\w./@-]+(?=[#)])/g) ?? [];
      return links.filter((link) => !existsSync(join(folder, dirname(page), link)));
    });
    assert.deepEqual(broken, [], `${name} lacks ${broken.join(", ")}`);
  }
}

export async function checkDev(project: Project): Promise<void> {
  const url = await freeAddress();
  const dev = startService(
    "npx",
    [...LOCAL, "mesh", "dev", "--engine", "raw-exec", "--port", url.port],
    project,
  );
  await checkDashboard(dev, url);
  await checkJob(dev, withVariables(project, { MESH_SERVER: url.origin }));
  await dev.stop();
}

export async function checkServerAndAgent(project: Project, version: string): Promise<void> {
  const url = await freeAddress();
  const token = randomUUID();
  const settings = {
    MESH_DATA_DIR: join(project.cwd, "server"),
    MESH_PORT: url.port,
    MESH_OPERATOR_TOKEN: token,
  };
  const server = startService("npx", [...LOCAL, "mesh-server"], withVariables(project, settings));
  await checkDashboard(server, url);

  const operator = withVariables(project, { MESH_SERVER: url.origin, MESH_TOKEN: token });
  const config = {
    node: "rehearsal",
    server: url.origin,
    joinToken: JSON.parse(await mesh(operator, "node", "token", "-o", "json")).token,
    dataDir: join(project.cwd, "agent"),
    engine: { kind: "raw-exec" },
  };
  writeFileSync(join(project.cwd, "agent.yaml"), JSON.stringify(config), { mode: 0o600 });
  const agent = startService("npx", [...LOCAL, "mesh-agent", "--config", "agent.yaml"], project);
  await checkJob(agent, operator);
  assert.ok((await mesh(operator, "version")).includes(version));
  await mesh(operator, "backup", "backup.db");
  assert.match(readFileSync(join(project.cwd, "backup.db"), "latin1"), /^SQLite format 3/);
  await agent.stop();
  await server.stop();
}

async function checkDashboard(server: Service, url: URL): Promise<void> {
  await server.waitFor(async () => assert.match(await fetchText(url), /<title>Mesh/));
  for (const path of ["page.js", "page.css", "openapi.json"]) {
    assert.notEqual(await fetchText(new URL(path, url)), "");
  }
}

async function checkJob(node: Service, operator: Project): Promise<void> {
  const command = ["sh", "-c", "echo product=$((6 * 7))"];
  await mesh(operator, "run", "--detach", "--name", "multiply", "busybox:1.36", "--", ...command);
  await node.waitFor(async () =>
    assert.match(await mesh(operator, "logs", "job", "multiply"), /product=42/),
  );
}

function mesh(project: Project, ...args: readonly string[]): Promise<string> {
  return run(join(project.cwd, "node_modules/.bin/mesh"), args, project);
}

export function withVariables({ cwd, env }: Project, variables: NodeJS.ProcessEnv): Project {
  return { cwd, env: { ...env, ...variables } };
}
