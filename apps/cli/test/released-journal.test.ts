import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startServer } from "@mesh/fleet";
import { startAgent } from "@mesh/host";
import { createClient } from "@mesh/protocol";
import { expect, it, onTestFinished } from "vitest";
import { temporaryFolder } from "./support/mesh.ts";
import { agentFilesOf, fixture, unpackServer } from "./support/released-data.ts";

const WAIT = { timeout: 45_000 };

/** Starts an agent on the files of a release, and a server on its data or on none. */
async function startOn(release: string, serverData: "released" | "empty") {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const recording = JSON.parse(fixture(release, "sqlite.json").toString());
  // Just before the next occurrence of the scheduled container.
  const offsetMs = Math.ceil(recording.now / 60_000) * 60_000 - 500 - Date.now();
  const now = () => Date.now() + offsetMs;
  const dataDir = join(path, "server");
  if (serverData === "released") unpackServer(release, dataDir);
  const server = await startServer({ dataDir, now, dev: true, port: 0, log: "silent" });
  onTestFinished(server.stop);
  mkdirSync(join(path, "agent"));
  for (const name of agentFilesOf(release)) {
    writeFileSync(join(path, "agent", name), fixture(release, name));
  }
  const agent = await startAgent({
    node: "real",
    serverUrl: server.url,
    dataDir: join(path, "agent"),
    hostPrefix: join(path, "host"),
    accounts: "own",
    engine: { kind: "raw-exec" },
    log: "silent",
    clock: {
      now,
      elapsed: () => performance.now(),
      epoch: "another boot",
      after(delayMs, run) {
        const timer = setTimeout(run, delayMs);
        return () => clearTimeout(timer);
      },
    },
  });
  onTestFinished(() => agent.stop({ stopWorkloads: true }));
  const mesh = createClient({ baseUrl: server.url, fetch });
  const after = serverData === "released" ? recording.views.events.length : 0;
  const outcomes = async () =>
    (await mesh.events({ after }))
      .filter(({ type }) => /^(step\.|container\.|job\.(succeeded|failed))/.test(type))
      .map(({ type, subject }) => `${type} ${subject.name}`)
      .sort();
  return { mesh, outcomes };
}

it.each([
  "938587e",
  "e67ec33",
  "9348852",
  "2726143",
  "531be66c",
  "6ccc9d0e",
  "5172e100",
  "0.6.0",
] as const)("an agent continues the journal of %s", async (release) => {
  const { mesh, outcomes } = await startOn(release, "released");
  // Neither the run-once step nor the last occurrence is repeated.
  await expect
    .poll(outcomes, WAIT)
    .toEqual([
      "container.started greeter/tick",
      "container.succeeded greeter/tick",
      "job.succeeded unreported",
    ]);
  expect(await mesh.tasks("default", { job: "unreported" })).toMatchObject([
    { output: "finished offline\n" },
  ]);
});

it.each(["6ccc9d0e", "5172e100", "0.6.0"])(
  "a step gets the secret that an agent of %s has stored, if the server lacks it",
  async (release) => {
    const { outcomes } = await startOn(release, "empty");
    await expect.poll(outcomes, WAIT).toContain("container.succeeded greeter/tick");
  },
);
