import * as fs from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { startWorld, type World } from "../src/index.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { onEngine, services } from "./scenario.ts";

const NOBODY = 65_534;

onEngine("a line of a crontab without users", () => {
  let world: World;
  let root: string;

  const importFor = (node: string, ...flags: readonly string[]) =>
    world.mesh("import", "crontab", join(root, "crontab"), "--on", `host=${node}`, ...flags);

  beforeAll(async () => {
    world = await startWorld(services);
    root = await temporaryFolder("user");
    fs.chmodSync(root, 0o777);
    fs.writeFileSync(join(root, "crontab"), "0 0 29 2 * [ -d /usr ] && echo ran as $(id -u); :\n");
    const offers = { users: { nobody: { uid: NOBODY, gid: NOBODY } } };
    const agent = (host: string) => {
      return { engine: { kind: "raw-exec" }, dataDir: join(root, host), labels: { host }, offers };
    };
    // The capability only lets the agent read the lab's files. Its Jobs do not depend on it.
    const reads = ["--inh-caps", "--ambient-caps"].map((set) => `${set}=+dac_read_search`);
    const asNobody = ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"];
    await world.addNode("ams", agent("root"));
    await world.addNode("ber", agent("plain"), [...asNobody, ...reads]);
  });

  afterAll(async () => {
    await world?.stop();
    await removeFolder(root);
  });

  it.each([
    ["root", "--user nobody", `ran as ${NOBODY}\n`],
    ["plain", "--user nobody", `ran as ${NOBODY}\n`],
    ["plain", "--agent-user", `ran as ${NOBODY}\n`],
    ["root", "--agent-user", /ran as [1-9]/],
  ])("runs under a %s agent after the advice %s", async (node, advice, output) => {
    const [option = "", ...value] = advice.split(" ");
    const stderr = expect.stringContaining(option);
    expect(await importFor(node)).toMatchObject({ code: 2, stdout: "", stderr });
    const { stdout } = await importFor(node, option, ...value);
    await world.apply(stdout);
    const name = /^name: (.+)/m.exec(stdout)?.[1] ?? "";
    const run = await world.mesh("trigger", name, "--wait");
    expect(run).toMatchObject({ code: 0, stdout: expect.stringMatching(output) });
    await world.mesh("delete", "cronjob", name);
  });
});
