import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startServer } from "@mesh/fleet";
import { startAgent } from "@mesh/host";
import { createClient } from "@mesh/protocol";
import { expect, it, onTestFinished } from "vitest";
import { temporaryFolder } from "./support/mesh.ts";
import { fixture, unpackServer } from "./support/released-data.ts";

it.each(["938587e", "e67ec33", "9348852", "2726143", "531be66c"] as const)(
  "an agent continues the journal of %s",
  async (release) => {
    const { path, remove } = temporaryFolder();
    onTestFinished(remove);
    const recording = JSON.parse(fixture(release, "sqlite.json").toString());
    // Just before the next occurrence of the scheduled container.
    const offsetMs = Math.ceil(recording.now / 60_000) * 60_000 - 500 - Date.now();
    const now = () => Date.now() + offsetMs;
    const dataDir = unpackServer(release, join(path, "server"));
    const server = await startServer({ dataDir, now, dev: true, port: 0, log: "silent" });
    onTestFinished(server.stop);
    mkdirSync(join(path, "agent"));
    writeFileSync(join(path, "agent/journal.sqlite"), fixture(release, "journal.sqlite"));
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
    const outcomes = async () =>
      (await mesh.events({ after: recording.views.events.length }))
        .filter(({ type }) => /^(step\.|container\.|job\.(succeeded|failed))/.test(type))
        .map(({ type, subject }) => `${type} ${subject.name}`)
        .sort();
    // Neither the run-once step nor the last occurrence is repeated.
    await expect
      .poll(outcomes, { timeout: 45_000 })
      .toEqual([
        "container.started greeter/tick",
        "container.succeeded greeter/tick",
        "job.succeeded unreported",
      ]);
    expect(await mesh.tasks("default", { job: "unreported" })).toMatchObject([
      { output: "finished offline\n" },
    ]);
  },
);
