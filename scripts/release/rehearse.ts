// `npm run release:rehearse -- [--keep]`: releases to a temporary registry on loopback, then
// installs and uses the result. With --keep, it leaves the registry running instead.
import assert from "node:assert/strict";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { childEnvironment } from "../child-process.mjs";
import { main, run } from "./command.ts";
import {
  checkDev,
  checkLibraries,
  checkManual,
  checkNest,
  checkServerAndAgent,
  type Project,
  type Runtime,
  withVariables,
} from "./rehearsal/checks.ts";
import { type Registry, startRegistry } from "./rehearsal/registry.ts";
import { stopServices } from "./rehearsal/services.ts";
import { packAll } from "./tarballs.ts";
import { publicWorkspaces, readManifest, root } from "./workspaces.ts";

const scratch = mkdtempSync(join(tmpdir(), "mesh-rehearsal-"));
// An agent that root starts runs Jobs as another user, who must reach their folders.
chmodSync(scratch, 0o711);
const tools = join(scratch, "tools");
const inherited = Object.entries(childEnvironment(process.env)).filter(
  ([name]) => !name.startsWith("MESH_"),
);
const env: NodeJS.ProcessEnv = {
  ...Object.fromEntries(inherited),
  PATH: [join(tools, "node_modules/.bin"), process.env.PATH].join(delimiter),
  // No installation may need a compiler.
  CC: "false",
  CXX: "false",
  DENO_NO_UPDATE_CHECK: "1",
  npm_config_audit: "false",
  npm_config_update_notifier: "false",
};
const names = publicWorkspaces().map(({ manifest }) => manifest.name);

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
  process.on(signal, () => cleanUp().finally(() => process.exit(130)));
}
await main(async () => {
  const { values } = parseArgs({ options: { keep: { type: "boolean" } } });
  cpSync(join(import.meta.dirname, "tools"), tools, { recursive: true });
  await run("npm", ["ci", "--ignore-scripts", "--prefer-offline"], { cwd: tools, env });
  const registry = await startRegistry({ cwd: tools, env });
  await registry.release();
  console.log(`Published ${names.length} packages to ${registry.url}`);
  await (values.keep ? keepRunning(registry) : rehearse(registry));
});
await cleanUp();

async function rehearse(registry: Registry): Promise<void> {
  const runtimes = findRuntimes();
  const driver = "@photostructure/sqlite";
  const { devDependencies } = readManifest("packages/nestjs");
  const nest = ["@nestjs/common", "@nestjs/core"].map(
    (name) => `${name}@${devDependencies?.[name]}`,
  );
  const packages = [...names, ...nest, `${driver}@${readManifest(root).dependencies?.[driver]}`];
  await step("a repeated release publishes nothing", async () => {
    assert.equal((await registry.release()).match(/already published/g)?.length, names.length);
  });
  for (const client of ["npm", "pnpm"]) {
    await step(`${client}: libraries, mesh dev, server and agent`, async () => {
      const project = createProject(client, registry);
      await run(client, ["add", ...packages], project);
      await checkLibraries(project, runtimes);
      await checkNest(project);
      await checkDev(project);
      await checkServerAndAgent(project);
      checkManual(project);
    });
  }
  const tarballs = await packAll(scratch);
  await step("the CLI's tarball alone: mesh dev", async () => {
    const project = createProject("tarball", registry);
    const cli = tarballs.filter(({ id }) => id.startsWith("@mesh/cli@"));
    await run("npm", ["install", "--prefer-offline", ...cli.map(({ path }) => path)], project);
    await checkDev(project);
  });
  const npm12 = await findNpm12();
  await step("npm 12: libraries and mesh dev", async () => {
    const project = withVariables(createProject("npm-12", registry), npm12);
    await run("npm", ["install", ...packages], project);
    await checkLibraries(project, [[process.execPath]]);
    await checkDev(project);
  });
  await step("git (last commit) with npm 12: libraries, mesh dev, server and agent", async () => {
    const project = withVariables(createProject("git", registry), npm12);
    const cached = withVariables(project, { TURBO_CACHE_DIR: join(root, ".turbo/cache") });
    await run(
      "npm",
      ["install", "--prefer-offline", "--allow-git=root", `git+${pathToFileURL(root)}`, ...nest],
      cached,
    );
    await checkLibraries(project, [[process.execPath]], "mesh/");
    await checkNest(project, "mesh/");
    await checkDev(project);
    await checkServerAndAgent(project);
  });
  await step("another scope (last commit): libraries and mesh dev", async () => {
    const clone = { cwd: join(scratch, "clone"), env };
    const scope = "@renamed-scope";
    await run("git", ["clone", "--quiet", root, clone.cwd]);
    const cached = withVariables(clone, { TURBO_CACHE_DIR: join(root, ".turbo/cache") });
    await run("npm", ["run", "release:scope", "--", scope], cached);
    await run("npm", ["run", "pack"], clone);
    const folder = join(clone.cwd, "tarballs");
    const packed = readdirSync(folder).map((name) => join(folder, name));
    const project = createProject("scope", registry);
    await run("npm", ["install", "--prefer-offline", ...packed, ...packages.slice(-1)], project);
    await checkLibraries(project, [[process.execPath]], `${scope}/`);
    await checkDev(project);
  });
}

/** The variables that put npm 12 first on the path, with a Node.js that it supports. */
async function findNpm12(): Promise<Readonly<Record<string, string>>> {
  const cwd = join(tools, "npm-12");
  await run("npm", ["ci", "--ignore-scripts", "--prefer-offline"], { cwd, env });
  const node = dirname(process.env.MESH_TEST_NODE_24 ?? process.execPath);
  return { PATH: [join(cwd, "node_modules/.bin"), node, env.PATH].join(delimiter) };
}

function keepRunning({ url }: Registry): Promise<never> {
  console.log(`
In your project:
  echo '@mesh:registry=${url}' >> .npmrc
  npm install @mesh/scheduler @mesh/cli

Ctrl-C stops the registry and deletes its data.`);
  return new Promise(() => {});
}

/** An empty project whose scope resolves to the rehearsal registry. */
function createProject(name: string, { url }: Registry): Project {
  const cwd = join(scratch, name);
  mkdirSync(cwd);
  writeFileSync(join(cwd, "package.json"), '{ "private": true }\n');
  writeFileSync(join(cwd, ".npmrc"), `@mesh:registry=${url}\n`);
  return { cwd, env };
}

/** This Node.js and the runtimes that variables name. In CI, all of them are required. */
function findRuntimes(): readonly Runtime[] {
  const runtimes: Runtime[] = [[process.execPath]];
  const others = {
    MESH_TEST_NODE_24: [],
    MESH_TEST_BUN: ["--no-install"],
    MESH_TEST_DENO: ["run", "--allow-all"],
  };
  for (const [variable, args] of Object.entries(others)) {
    const executable = process.env[variable];
    if (executable) runtimes.push([executable, ...args]);
    else if (process.env.CI === "true") throw new Error(`set ${variable} to an executable`);
    else console.log(`SKIP one runtime: ${variable} is not set`);
  }
  return runtimes;
}

async function step(title: string, body: () => Promise<void>): Promise<void> {
  const startedAt = performance.now();
  try {
    await body();
    console.log(`ok   ${title} (${Math.round((performance.now() - startedAt) / 1000)} s)`);
  } catch (error) {
    console.log(`FAIL ${title}\n${(error as Error).message}`);
    process.exitCode = 1;
  }
}

async function cleanUp(): Promise<void> {
  await stopServices();
  rmSync(scratch, { recursive: true, force: true, maxRetries: 3 });
}
