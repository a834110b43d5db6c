import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { type AgentConfig, settingsOf } from "../../src/agent/config.ts";
import { exposedFolder } from "../../src/agent/offers.ts";
import { folderProbe } from "../../src/tasks/folder-probe.ts";
import { folderCheck } from "../../src/tasks/offered-folders.ts";
import { assignment, reportsOf } from "../support/assignments.ts";
import { createWorld } from "../support/world.ts";

let root: string;
const at = (path: string) => join(root, path);

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), "mesh-offers-")));
  for (const path of ["photos/backups", "shared/inner", "other"]) {
    mkdirSync(at(path), { recursive: true });
  }
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const offersOf = (offers: AgentConfig["offers"], more: Partial<AgentConfig> = {}) =>
  settingsOf({
    node: "n1",
    serverUrl: "http://127.0.0.1",
    dataDir: at("agent/data"),
    hostPrefix: at("prefix"),
    engine: { kind: "docker", socketPath: "/unused.sock" },
    offers,
    ...more,
  }).offers;

async function run(offers: ReturnType<typeof offersOf>, work: object) {
  // The virtual clock does not wait for a child process, so the folders are checked first.
  const check = folderCheck(offers, folderProbe({ signal: new AbortController().signal }));
  const asked = [...offers.folders].filter(([name]) => JSON.stringify(work).includes(`"${name}"`));
  const checks = new Map(asked.map(([name, folder]) => [name, check(name, folder)]));
  await Promise.allSettled(checks.values());
  const checkFolder = (name: string) => checks.get(name) as Promise<string>;
  const world = createWorld({ now: "09:00:00", settings: { offers }, checkFolder });
  await world.start();
  world.server.setTasks([assignment({}, work)]);
  await world.until("09:00:10");
  return { spec: world.engine.stretches[0]?.spec, report: reportsOf(world).at(-1) };
}

const mount = (name: string, readOnly = true) => ({ name, target: `/${name}`, readOnly });

describe("a task", () => {
  const policy = () =>
    offersOf({
      folders: {
        photos: { path: at("photos") },
        backups: { path: at("photos/backups"), writable: true },
        missing: { path: at("missing") },
      },
      networks: { database: "shop_default" },
      users: { me: { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 } },
    });

  it("gets the paths and networks of the names that it asks for", async () => {
    const hostFolders = [mount("photos"), mount("backups", false)];
    const { spec } = await run(policy(), { hostFolders, networks: ["database"] });
    expect(spec?.networks).toEqual(["shop_default"]);
    expect(spec?.mounts).toEqual([
      { source: at("photos"), target: "/photos", readOnly: true },
      { source: at("photos/backups"), target: "/backups", readOnly: false },
    ]);
  });

  it.each([
    [{ hostFolders: [mount("music")] }, "does not offer folder music"],
    [{ hostFolders: [mount("constructor")] }, "does not offer folder constructor"],
    [{ hostFolders: [mount("photos", false)] }, "offers folder photos read-only"],
    [{ hostFolders: [{ ...mount("photos"), name: "photos/../other" }] }, "a host folder's name"],
    [{ hostFolders: [mount("backups"), { ...mount("photos"), target: "/backups/a" }] }, "apart"],
    [{ user: "root" }, "does not offer user root"],
    [{ user: "me", volumeClaims: [{ claim: "a", target: "/a" }] }, "cannot open a volume claim"],
    [{ networks: ["host"] }, "does not offer network host"],
  ])("with %j does not start", async (work, message) => {
    const { spec, report } = await run(policy(), work);
    expect(spec).toBeUndefined();
    expect(report).toMatchObject({ reason: "neverStarted" });
    expect(JSON.stringify(report)).toContain(message);
  });

  it("whose offered folder is missing fails because of the node", async () => {
    const { report } = await run(policy(), { hostFolders: [mount("missing")] });
    expect(report).toMatchObject({
      reason: "engineError",
      message: expect.stringMatching(/ENOENT/),
    });
  });

  it("runs with the ids of its folders, unless they conflict", async () => {
    const folders = new Map([
      ["a", { path: at("photos"), uid: 1000 }],
      ["b", { path: at("other"), gid: 34 }],
      ["c", { path: at("shared"), uid: 0 }],
    ]);
    const ask = (...names: string[]) =>
      run({ ...policy(), folders }, { hostFolders: names.map((name) => mount(name)) });
    expect((await ask("a", "b")).spec).toMatchObject({ uid: 1000, gid: 34 });
    expect(JSON.stringify((await ask("a", "c")).report)).toContain("folder c has uid 0");
  });

  it("runs as the user that it names, unless a folder has other ids", async () => {
    const users = new Map([["backup", { uid: 34, gid: 35 }]]);
    const offers = { ...policy(), users, folders: new Map([["a", { path: root, uid: 1000 }]]) };
    expect((await run(offers, { user: "backup" })).spec).toMatchObject({ uid: 34, gid: 35 });
    expect((await run(offers, {})).spec?.uid).toBeGreaterThanOrEqual(200_000);
    const { report } = await run(offers, { user: "backup", hostFolders: [mount("a")] });
    expect(JSON.stringify(report)).toContain("folder a has uid 1000, but user backup has 34");
  });

  it("does not follow a link that has come to lead through a writable folder", async () => {
    symlinkSync("other", at("current"));
    const folders = {
      shared: { path: at("shared"), writable: true },
      app: { path: at("current") },
    };
    const offers = offersOf({ folders });
    const ask = () => run(offers, { hostFolders: [mount("app")] });
    expect((await ask()).spec?.mounts[0]?.source).toBe(at("other"));
    rmSync(at("current"));
    symlinkSync("shared/out", at("current"));
    symlinkSync("/etc", at("shared/out"));
    expect(JSON.stringify((await ask()).report)).toContain("could replace it with a link");
  });

  it("cannot mount a link to the engine's socket, or a folder in a linked writable one", async () => {
    symlinkSync("other", at("run"));
    symlinkSync("shared", at("current"));
    const engine = { kind: "docker", socketPath: at("other/docker.sock") } as const;
    const folders = {
      run: { path: at("run") },
      current: { path: at("current"), writable: true },
      inner: { path: at("shared/inner") },
    };
    const ask = async (name: string) =>
      JSON.stringify(await run(offersOf({ folders }, { engine }), { hostFolders: [mount(name)] }));
    expect(await ask("run")).toContain("contains the engine's socket");
    expect(await ask("inner")).toContain("could replace it with a link");
  });

  it("that waits for its folder delays no other task, and can be cancelled", async () => {
    const checkFolder = () => new Promise<string>(() => {});
    const world = createWorld({ now: "09:00:00", settings: { offers: policy() }, checkFolder });
    await world.start();
    const waiting = assignment({ taskId: "waiting" }, { hostFolders: [mount("photos")] });
    world.server.setTasks([waiting, assignment({})]);
    await world.until("09:00:10");
    expect(world.engine.stretches).toHaveLength(1);
    world.server.setTasks([{ ...waiting, desiredStatus: "removed" }]);
    await world.until("09:00:20");
    expect(reportsOf(world, "waiting")).toEqual([{ status: "removed" }]);
  });
});

describe("a policy is refused", () => {
  it.each([
    ["in a writable folder", "shared/inner"],
    ["behind a link out of a writable folder", "shared/out"],
    ["that leaves a writable folder upwards", "shared/inner/../../other"],
    ["among the volume claims", "agent/data/volumes/default/data"],
    ["among the modules' folders", "prefix/var/lib/mesh/web"],
  ])("for a path %s", (_, path) => {
    symlinkSync(at("other"), at("shared/out"));
    const folders = { a: { path: at("shared"), writable: true }, b: { path: `${root}/${path}` } };
    expect(() => offersOf({ folders })).toThrow(/offers.folders.b .* replace it with a link/);
  });

  it.each(["agent", "agent/data", "prefix/etc"])("for a writable %s", (path) => {
    const offer = (writable: boolean) => offersOf({ folders: { a: { path: at(path), writable } } });
    expect(() => offer(true)).toThrow(/contains the agent's/);
    expect(exposedFolder(offer(false), at(path))).toContain(at(path));
    expect(exposedFolder(offer(false), at("photos"))).toBeUndefined();
  });

  it.each([{ db: "host" }, { db: "container:db" }, { My_DB: "shop" }])("for %j", (networks) => {
    expect(() => offersOf({ networks })).toThrow(/offers.networks/);
  });

  it.each(["/", "other"])("for %s, which contains the engine's socket", (path) => {
    symlinkSync("other", at("run"));
    const engine = { kind: "docker", socketPath: at("run/docker.sock") } as const;
    const folders = { a: { path: resolve(root, path) } };
    expect(() => offersOf({ folders }, { engine })).toThrow(/contains the engine's socket/);
  });

  it("for a network of raw-exec", () => {
    const engine = { kind: "raw-exec" } as const;
    expect(() => offersOf({ networks: { db: "shop" } }, { engine })).toThrow(/has no networks/);
  });
});
