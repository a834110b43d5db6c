import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { FROM_SOURCES } from "../../../config/sources.ts";
import { folderProbe } from "../../src/tasks/folder-probe.ts";
import { folderCheck } from "../../src/tasks/offered-folders.ts";

let root: string;
const at = (path: string) => join(root, path);
const { signal } = new AbortController();
const offers = { folders: new Map(), networks: new Map(), users: new Map(), ownFolders: [] };

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), "mesh-folders-")));
  for (const path of ["my disk/photos", "my", "hung"]) mkdirSync(at(path), { recursive: true });
  symlinkSync("my disk", at("link"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function check(path: string, line: string) {
  writeFileSync(at("fstab"), `/dev/a / ext4\n/dev/b none swap\n${line.replace("@", root)}\n`);
  return folderCheck(offers, folderProbe({ signal, fstab: at("fstab") }))("a", { path: at(path) });
}

const onLinux = it.runIf(process.platform === "linux");

onLinux.each([
  ["my disk", "/dev/c @/my\\040disk ext4 defaults 0 2"],
  ["my disk/photos", "  nas:/a\t@/my\\040disk/ nfs noauto,x-systemd.automount"],
  ["my disk/absent", "/dev/c @/my\\040disk ext4"],
  ["link/photos", "/dev/c @/my\\040disk ext4"],
  ["link/photos", "/dev/c @/link ext4"],
])("%s is refused without the mount of %j", async (path, line) => {
  await expect(check(path, line)).rejects.toThrow(`lists ${at("my disk")}, but it is not mounted`);
});

it.each(["#/dev/c @/my\\040disk ext4", "/dev/c @/my ext4"])("%j is no obstacle", async (line) => {
  expect(await check("link/photos", line)).toBe(at("my disk/photos"));
});

it("a file can be offered, but no device", async () => {
  expect(await check("fstab", "")).toBe(at("fstab"));
  expect((await folderProbe({ signal })("/dev/null")).problem).toContain("ENOTDIR");
});

it("checks of one path share a probe, and a later one has its own", async () => {
  const probe = folderProbe({ signal });
  const [first, second] = await Promise.all([probe(root), probe(root)]);
  expect(second).toBe(first);
  expect(await probe(root)).not.toBe(first);
});

const canMount = spawnSync("unshare", ["-m", "test", "-w", "/dev/fuse"]).status === 0;

/** Runs a module in a mount namespace of its own, and returns the lines that it prints. */
function withMounts(body: string): string[] {
  const source = (file: string) => JSON.stringify(new URL(`../../src/${file}`, import.meta.url));
  const script = `
    import { execFileSync } from "node:child_process";
    import { openSync } from "node:fs";
    import { folderProbe } from ${source("tasks/folder-probe.ts")};
    import { folderCheck } from ${source("tasks/offered-folders.ts")};
    const root = ${JSON.stringify(root)};
    const { signal } = new AbortController();
    const print = (check) => check.then(() => "ok", (error) => error.message).then(console.log);
    const alive = setInterval(() => {}, 1000);
    ${body}
    clearInterval(alive);`;
  const node = [process.execPath, ...FROM_SOURCES, "--input-type=module", "-e", script];
  return execFileSync("unshare", ["-m", ...node], { encoding: "utf8", timeout: 60_000 })
    .trim()
    .split("\n");
}

it.runIf(canMount)(
  "a folder is refused while its earlier mount is gone",
  { timeout: 70_000 },
  () => {
    const lines = withMounts(`
    const check = folderCheck({ folders: new Map(), ownFolders: [] }, folderProbe({ signal }));
    const path = root + "/my disk";
    const mount = ["mount", ["-t", "tmpfs", "none", path]];
    for (const command of [mount, ["umount", [path]], ["true"], mount]) {
      execFileSync(...command);
      await print(check("disk", { path }));
    }`);
    const refused = expect.stringContaining(`${at("my disk")} is no longer mounted`);
    expect(lines).toEqual(["ok", refused, refused, "ok"]);
  },
);

it.runIf(canMount)("a hung mount fails only its own checks", { timeout: 70_000 }, () => {
  // A FUSE file system whose server never responds.
  const lines = withMounts(`
    const [hung, other] = [{ path: root + "/hung", writable: true }, { path: root + "/my" }];
    const options = "fd=3,rootmode=40000,user_id=0,group_id=0";
    const stdio = ["ignore", "inherit", "inherit", openSync("/dev/fuse", "r+")];
    execFileSync("mount", ["-ic", "-t", "fuse", "-o", options, "none", hung.path], { stdio });
    const { startAgent } = await import(${JSON.stringify(new URL("../../src/index.ts", import.meta.url))});
    const agent = await startAgent({
      node: "n1", serverUrl: "http://127.0.0.1:0", token: "none", log: "silent",
      dataDir: root + "/data", hostPrefix: root + "/prefix", engine: { kind: "raw-exec" },
      offers: { folders: { hung, other } },
    });
    await agent.stop();
    console.log("started and stopped");
    const [quick, slow] = [500, 30000].map((timeoutMs) => folderProbe({ signal, timeoutMs }));
    const probe = (path) => (path === hung.path ? quick : slow)(path);
    const check = folderCheck({ folders: new Map([["hung", hung]]), ownFolders: [] }, probe);
    await Promise.all([1, 2, 3, 4, 5].map(() => print(check("hung", hung))));
    await print(check("other", other));`);
  const refused = expect.stringMatching(/^folder hung at .* did not respond/);
  expect(lines).toEqual(["started and stopped", ...Array(5).fill(refused), "ok"]);
});
