import type { RunRecord, TaskReport } from "@mesh/protocol";
import {
  advanceWith,
  createVirtualClock,
  type FleetSettings,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  startBench,
  temporaryFolder,
} from "../../../../packages/fleet/test/support/harness.ts";
import { openInbox } from "../../../../packages/fleet/test/support/receiver.ts";
import { mesh } from "./mesh.ts";

export { IMAGE, MINUTE, NOON };

export type Scene = Awaited<ReturnType<typeof startScene>>;

/** A server on a virtual clock with the node `a`, the namespace `shop` and one receiver. */
export async function startScene(settings: Partial<FleetSettings> = {}) {
  const inbox = await openInbox();
  const options = {
    file: `${temporaryFolder()}/mesh.db`,
    clock: createVirtualClock(NOON),
    notify: [{ url: inbox.url, headers: {} }],
    settings: { disconnectToleranceSeconds: 300, ...settings },
  };
  const bench = await startBench(options);
  const loopback = { host: "127.0.0.1", port: 0 };
  let url = await bench.app.listen(loopback);
  const host = hostOf(bench);
  await host.join();
  await bench.mesh.createNamespace("shop");
  return {
    ...bench,
    host,
    inbox,
    /** Afterwards only `get` and `cli` reach the new server. */
    async restart() {
      await bench.stop();
      url = await (await startBench(options)).app.listen(loopback);
    },
    wait: (minutes: number) => advanceWith(bench, host, minutes * MINUTE),
    get: async (path: string) => (await fetch(url + path)).text(),
    cli: (line: string, stdin = "") =>
      mesh(line.split(" "), { env: { MESH_SERVER: url }, now: bench.clock.now, stdin }),
  };
}

/** Creates the CronJob `shop/dump`, by default with one occurrence a day, at 12:01. */
export async function createDump(scene: Scene, spec = {}, template = {}): Promise<void> {
  const jobTemplate = { image: IMAGE, ...template };
  const manifest = { name: "dump", schedule: "1 12 * * *", jobTemplate, ...spec };
  await scene.mesh.createCronJob("shop", { kind: "CronJob", ...manifest });
  await scene.settle();
}

export async function startDump(scene: Scene, spec = {}, template = {}): Promise<void> {
  await createDump(scene, spec, template);
  await scene.wait(1);
  await report(scene, { status: "running" });
}

export async function report({ host }: Scene, what: TaskReport, output?: string): Promise<void> {
  for (const { taskId } of await host.tasks()) await host.report(taskId, what, output);
}

/** Assigns the module `media`, and reports these runs of its scheduled container `scan`. */
export async function reportScans(scene: Scene, ...records: RunRecord[]): Promise<void> {
  const scan = { type: "container", name: "scan", image: IMAGE, schedule: "* * * * *" } as const;
  await scene.mesh.applyModule({ kind: "Module", module: "media", version: 1, resources: [scan] });
  await scene.mesh.assignModule("media", "a");
  for (const record of records) {
    await scene.wait(1);
    const at = scene.clock.now();
    await scene.host.send({
      kind: "run",
      id: `r${at}`,
      at,
      module: "media",
      container: "scan",
      record,
    });
  }
}
