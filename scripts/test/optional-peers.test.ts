// npm installs each published package.json beside other versions of its optional peers. A registry
// on loopback serves packages that hold nothing but their package.json.
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { npmCommand } from "../child-process.mjs";
import { run } from "../release/command.ts";
import { registryFlags } from "../release/preflight.ts";
import { publishedManifest } from "../release/tarballs.ts";
import { publicWorkspaces } from "../release/workspaces.ts";
import { plant, root } from "./planted-tree.ts";

interface Published {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional: boolean }>>;
}

const VERSIONS = ["0.0.1", "3.23.2", "99.0.0", "99.1.0-beta.1"];

const ours: readonly Published[] = publicWorkspaces()
  .map((workspace) => JSON.parse(publishedManifest(workspace, undefined)))
  // It is only used with NestJS, which is therefore a required peer.
  .filter(({ name }) => !name.endsWith("/nestjs"));
const peers = [...new Set(ours.flatMap((one) => Object.keys(one.peerDependenciesMeta ?? {})))];
const strict: Published = {
  name: "strict",
  version: "1.0.0",
  peerDependencies: { "fast-check": "^4.0.0" },
  peerDependenciesMeta: { "fast-check": { optional: true } },
};
const served: readonly Published[] = [
  ...ours
    .flatMap(({ dependencies = {} }) => Object.entries(dependencies))
    .map(([name, range]) => ({ name, version: range.replace("^", "") })),
  ...peers.flatMap((name) => VERSIONS.map((version) => ({ name, version }))),
  ...ours,
  strict,
  { name: "fast-check", version: "4.0.0" },
];

const scratch = mkdtempSync(join(tmpdir(), "mesh-peers-"));
const server = createServer(({ url = "" }, response) => {
  if (url.endsWith(".tgz")) return response.end(readFileSync(join(scratch, basename(url))));
  const name = decodeURIComponent(url.slice(1));
  const versions = served
    .filter((one) => one.name === name)
    .map((one) => [one.version, { ...one, dist: { tarball: `${registry()}${fileOf(one)}` } }]);
  response.setHeader("content-type", "application/json");
  return response.end(JSON.stringify({ name, versions: Object.fromEntries(versions) }));
});

beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const folders = served.map((manifest) => {
    const folder = join(scratch, basename(fileOf(manifest), ".tgz"));
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
    return folder;
  });
  await npm(scratch, "pack", ...new Set(folders));
}, 60_000);

afterAll(() => {
  server.close();
  rmSync(scratch, { recursive: true, force: true });
});

it.each(VERSIONS)(
  "the packages install beside version %s of each optional peer",
  async (version) => {
    const project = await projectWith(version);
    await npm(project, "install", ...ours.map(({ name }) => name));
    expect(ours.map(({ name }) => installed(project, name))).toEqual(
      ours.map((one) => one.version),
    );
    expect(peers.map((name) => installed(project, name))).toEqual(peers.map(() => version));
  },
);

it("an optional peer with a narrower range blocks the same install", async () => {
  await expect(npm(await projectWith("3.23.2"), "install", "strict")).rejects.toThrow("ERESOLVE");
});

it.each(["jobs", "concurrency"])("the arbitraries of %s name the fast-check they need", (name) => {
  const cwd = plant({ "node_modules/fast-check/index.js": 'exports.__version = "2.25.0";' });
  for (const path of ["cron", name].flatMap((one) => [`${one}/package.json`, `${one}/dist`])) {
    const target = join(cwd, "node_modules/@mesh", path);
    cpSync(join(root, "packages", path), target, { recursive: true });
  }
  const args = ["--eval", `import("@mesh/${name}/testing")`];
  return expect(run(process.execPath, args, { cwd })).rejects.toThrow(
    "testing needs fast-check 3.10 or later, found 2.25.0",
  );
});

async function projectWith(version: string): Promise<string> {
  const project = plant({ "package.json": "{}" });
  await npm(project, "install", "--save-exact", ...peers.map((name) => `${name}@${version}`));
  return project;
}

function npm(cwd: string, ...args: readonly string[]): Promise<string> {
  const flags = [
    ...registryFlags(registry(), ours[0]?.name ?? ""),
    `--cache=${join(scratch, "cache")}`,
    "--no-legacy-peer-deps",
    "--ignore-scripts",
    "--no-audit",
    "--no-update-notifier",
  ];
  // `npm run` exports its settings, of which some name this repository.
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_config_/i.test(name));
  return run(...npmCommand([...args, ...flags]), { cwd, env: Object.fromEntries(inherited) });
}

function installed(project: string, name: string): string {
  const path = join(project, "node_modules", name, "package.json");
  return JSON.parse(readFileSync(path, "utf8")).version;
}

function registry(): URL {
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

function fileOf({ name, version }: Published): string {
  return `${name.replace("@", "").replace("/", "-")}-${version}.tgz`;
}
