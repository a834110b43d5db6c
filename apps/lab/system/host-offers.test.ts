import { execFileSync } from "node:child_process";
import { chownSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { startWorld, type World } from "../src/index.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { onEngine, services } from "./scenario.ts";

onEngine("what a host offers", () => {
  const networks = { front: `front-${process.pid}`, back: `back-${process.pid}` };
  let world: World;
  let root: string;

  beforeAll(async () => {
    world = await startWorld(services);
    root = await temporaryFolder("offers");
    const [photos, backups] = [join(root, "photos"), join(root, "backups")];
    for (const folder of [photos, backups]) mkdirSync(folder, { mode: 0o700 });
    writeFileSync(join(photos, "cat.jpg"), "meow", { mode: 0o600 });
    for (const path of [photos, backups, join(photos, "cat.jpg")]) chownSync(path, 1000, 1000);
    for (const Name of Object.values(networks)) await world.docker.createNetwork({ Name });
    const folders = {
      photos: { path: photos, uid: 1000, gid: 1000 },
      backups: { path: backups, writable: true },
    };
    const users = { backup: { uid: 1234, gid: 1235 }, root: { uid: 0, gid: 0 } };
    await world.addNode("ams");
    await world.addNode("ber", { offers: { folders, networks, users } });
  });

  afterAll(async () => {
    await world?.stop();
    for (const name of Object.values(networks)) await world?.docker.getNetwork(name).remove();
    await removeFolder(root);
  });

  const run = (flags: string, line: string) =>
    world.mesh("run", world.image, ...flags.split(" "), "--", "sh", "-c", line);

  it("a Job archives one folder into another, and cannot change the first", async () => {
    const flags = "--folder photos:/photos:ro --folder backups:/backups";
    const line = "tar czf /backups/all.tgz -C /photos . && ! touch /photos/new";
    expect(await run(flags, line)).toMatchObject({ code: 0 });
    const archive = join(root, "backups/all.tgz");
    expect(execFileSync("tar", ["xzOf", archive, "./cat.jpg"]).toString()).toBe("meow");
    expect(readdirSync(join(root, "photos"))).toEqual(["cat.jpg"]);
  });

  it("each attempt has an account beside the image's, and an empty home of its own", async () => {
    const line = `set -e; test -z "$(ls -A ~)"; cp /bin/true ~/true; ~/true
      echo "is $(id -un):$(id -gn) $HOME $(echo ~mesh) $(stat -c '%U %a' ~) $(id -u root)"`;
    for (const _ of [1, 2]) {
      const { stdout } = await run("--network front", line);
      expect(stdout).toContain("is mesh:mesh /home/mesh /home/mesh mesh 700 0");
    }
  });

  it.each([
    ["--env HOME=/tmp", "/tmp"],
    ["--folder photos:/home:ro", "/mesh-home"],
  ])("with %s the home is %s", async (flags, home) => {
    const { stdout } = await run(flags, 'touch ~/file && echo "is $HOME $(echo ~mesh)"');
    expect(stdout).toContain(`is ${home} ${home}`);
  });

  it.each([
    ["backup", "is 1234:1235 mesh"],
    ["root", "is 0:0 root"],
  ])("a Job runs as the offered user %s", async (user, expected) => {
    const line = 'touch ~/file && echo "is $(id -u):$(id -g) $(id -un)"';
    expect((await run(`--user ${user}`, line)).stdout).toContain(expected);
  });

  it("a Job has the node's name as its host name, unless a service on its network has", async () => {
    for (const flags of ["--user backup", "--network front --network back"]) {
      expect((await run(flags, "hostname")).stdout).toBe("ber\n");
    }
    const service = await world.docker.createContainer({
      Image: world.image,
      Cmd: ["sh", "-c", "while :; do echo dump | nc -l -p 5432; done"],
      HostConfig: { NetworkMode: networks.back },
      NetworkingConfig: { EndpointsConfig: { [networks.back]: { Aliases: ["ber"] } } },
    });
    onTestFinished(() => service.remove({ force: true }));
    expect((await run("--network back", "hostname")).stdout).toBe("mesh-ber\n");
    await service.start();
    const line = "hostname; for i in 1 2 3 4 5; do nc ber 5432 && break; sleep 1; done";
    expect((await run("--network front --network back", line)).stdout).toBe("mesh-ber\ndump\n");
    expect((await run("--network front", "hostname")).stdout).toBe("ber\n");
  });

  it("a Job reaches a container on its second network by name", async () => {
    const database = await world.docker.createContainer({
      name: `database-${process.pid}`,
      Image: world.image,
      Cmd: ["sh", "-c", "while :; do echo dump | nc -l -p 5432; done"],
      HostConfig: { NetworkMode: networks.back },
    });
    onTestFinished(() => database.remove({ force: true }));
    await database.start();
    const line = `for i in 1 2 3 4 5; do nc database-${process.pid} 5432 && break; sleep 1; done`;
    expect((await run("--network front --network back", line)).stdout).toContain("dump");
  });
});
