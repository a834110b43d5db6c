import { describe, expect, it } from "vitest";
import { type Bench, IMAGE, onlyTask, refusalOf, withHost } from "../support/harness.ts";

const secrets = [{ name: "db", key: "password", env: "PASSWORD" }];
const job = { kind: "Job", name: "dump", image: IMAGE, secrets } as const;
const jobTemplate = { image: IMAGE, secrets };
const cronJob = { kind: "CronJob", name: "backup", schedule: "0 3 * * *", jobTemplate } as const;
const step = { type: "container", name: "sync", schedule: "0 3 * * *", ...jobTemplate } as const;
const module = { kind: "Module", module: "shop", version: 1, resources: [step] } as const;

async function withSecret(password = "plum-kettle") {
  const bench = await withHost();
  await bench.mesh.setSecret("default", "db", { password, spare: "x" });
  return bench;
}

const keysOf = async ({ mesh }: Bench): Promise<readonly string[]> =>
  (await mesh.secrets("default")).map(({ key }) => key);

type Use = (bench: Awaited<ReturnType<typeof withSecret>>) => Promise<unknown>;

describe("a secret in use", () => {
  it.each<[string, string, Use, Use]>([
    [
      "a CronJob",
      "cronjob/backup",
      ({ mesh }) => mesh.applyCronJob("default", cronJob),
      ({ mesh }) => mesh.deleteCronJob("default", "backup"),
    ],
    [
      "a suspended CronJob",
      "cronjob/backup",
      async ({ mesh }) => {
        await mesh.applyCronJob("default", cronJob);
        await mesh.suspendCronJob("default", "backup");
      },
      ({ mesh }) => mesh.applyCronJob("default", { ...cronJob, jobTemplate: { image: IMAGE } }),
    ],
    [
      "a pending Job",
      "job/dump",
      ({ mesh }) => mesh.createJob("default", job),
      ({ mesh }) => mesh.cancelJob("default", "dump"),
    ],
    [
      "a running Job",
      "job/dump",
      async ({ mesh, host }) => {
        await mesh.createJob("default", job);
        await host.report(await onlyTask(host), { status: "running" });
      },
      async ({ host }) => host.report(await onlyTask(host), { status: "stopped", exitCode: 0 }),
    ],
    [
      "a module's step",
      "shop/sync",
      ({ mesh }) => mesh.applyModule(module),
      ({ mesh }) => mesh.deleteModule("shop"),
    ],
  ])("by %s is kept until that use ends", async (_, user, use, endUse) => {
    const bench = await withSecret();
    const { mesh } = bench;
    await use(bench);
    for (const remove of [
      () => mesh.deleteSecret("default", "db"),
      () => mesh.deleteSecret("default", "db", "password"),
      () => mesh.deleteSecret("default", "db", "spare", "password"),
      () => mesh.setSecret("default", "db", { other: "y" }),
    ]) {
      const { status, error } = await refusalOf(remove());
      expect({ status, ...error }).toMatchObject({
        status: 409,
        code: "secret.in-use",
        message: expect.stringContaining(`of secret default/db: in use by ${user}`),
      });
      expect(await keysOf(bench)).toEqual(["password", "spare"]);
    }
    await mesh.setSecret("default", "db", { password: "rotated" });
    expect(await keysOf(bench)).toEqual(["password"]);
    await endUse(bench);
    await mesh.deleteSecret("default", "db");
    expect(await keysOf(bench)).toEqual([]);
  });

  it("does not hold one of the same name in another namespace", async () => {
    const { mesh } = await withSecret();
    await mesh.applyCronJob("default", cronJob);
    await mesh.createJob("default", job);
    await mesh.applyModule(module);
    await mesh.createNamespace("team");
    await mesh.setSecret("team", "db", { password: "x" });
    await mesh.deleteSecret("team", "db");
    expect(await mesh.secrets("team")).toEqual([]);
  });

  it("is refused with the first ten of its users", async () => {
    const { mesh } = await withSecret();
    for (let i = 0; i < 12; i += 1) await mesh.createJob("default", { ...job, name: `j${i}` });
    const { error } = await refusalOf(mesh.deleteSecret("default", "db"));
    expect(error.message).toMatch(/: in use by (job\/j\d+,? ){10}and 2 more$/);
  });
});

it.each([
  ["plum-kettle\n", "plum-kettle"],
  ["plum-kettle\r\n", "plum-kettle"],
  ["plum-kettle\n\n", "plum-kettle\n"],
  [" plum kettle \n", " plum kettle "],
  ["plum-kettle\r", "plum-kettle\r"],
  ["\n", ""],
  [
    "-----BEGIN KEY-----\nabc\n-----END KEY-----\n",
    "-----BEGIN KEY-----\nabc\n-----END KEY-----\n",
  ],
])("the secret %j is %j as a variable, and exact as a file", async (stored, variable) => {
  const { mesh } = await withSecret(stored);
  const file = { name: "db", key: "password", file: "password" };
  await mesh.createJob("default", { ...job, secrets: [...secrets, file] });
  await mesh.applyModule(module);
  await mesh.assignModule("shop", "a");
  const { tasks, stepSecrets } = await mesh.poll({ node: "a" });
  expect(tasks[0]?.work).toMatchObject({
    secretEnvironment: { PASSWORD: variable },
    secrets: [{ value: stored }],
  });
  expect(stepSecrets?.secrets).toMatchObject([{ value: variable }]);
});
