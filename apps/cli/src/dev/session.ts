import type { CronJobManifest, Manifest, ModuleManifest } from "@mesh/declaration";
import { parseManifestYaml } from "@mesh/declaration/yaml";
import { isStartError, type RunningServer, startServer, withAlertVariables } from "@mesh/fleet";
import type { ApplyAnswer, EventView, MeshClient } from "@mesh/protocol";
import { createClient } from "@mesh/protocol";
import { badInput, cannot } from "../errors/command-error.ts";
import { followEvents, newestEvent } from "../follow/events.ts";
import { createNarrator, nextText } from "../follow/narrator.ts";
import { fieldLines } from "../output/table.ts";
import { localText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import { defaultServer } from "../runtime/command-context.ts";
import type { Cleanup } from "./cleanup.ts";
import { createCleanup } from "./cleanup.ts";
import type { DevFolder } from "./data-dir.ts";
import { openDevFolder, readNote, recoverMovedState, removeNote, writeNote } from "./data-dir.ts";
import { startDevAgent } from "./engine.ts";
import {
  cronJobText,
  exampleCronJob,
  exampleModule,
  jobText,
  moduleText,
  nextJobName,
} from "./example.ts";
import type { DevOptions } from "./options.ts";

const node = "dev";
const namespace = "default";

/** Runs until a signal or an error, then stops everything that it started. */
export async function runDev(context: Context, options: DevOptions): Promise<void> {
  const { surroundings } = context;
  const cleanup = createCleanup();
  const leaving = new AbortController();
  const asked = surroundings.stopAsked().then(() => leaving.abort());
  try {
    const work = runUntilAsked(context, options, { cleanup, signal: leaving.signal });
    // The result of a startup that the signal interrupts is irrelevant: everything is stopped.
    await Promise.race([work, asked]);
  } finally {
    leaving.abort();
    await cleanup.close();
  }
  surroundings.terminal.out("");
  surroundings.terminal.out(
    "Stopped the node, its Jobs and the server. State is saved in ./.mesh.",
  );
}

async function runUntilAsked(
  context: Context,
  options: DevOptions,
  { cleanup, signal }: { cleanup: Cleanup; signal: AbortSignal },
): Promise<undefined> {
  const { surroundings, paint, reader } = context;
  const print = (line: string): void => {
    if (!signal.aborted) surroundings.terminal.out(line);
  };
  const manifests = exampleManifests(options.image);
  const folder = openDevFolder(surroundings.workingDirectory);
  const recovery = recoverMovedState(folder);
  if (recovery !== undefined) print(recovery);
  const { url, upgradeMessages = [] } = await startDevServer(cleanup, folder, {
    port: options.port,
    pid: surroundings.processId,
    env: surroundings.env,
  });
  if (signal.aborted) return;
  const client = createClient({ baseUrl: url, fetch: surroundings.fetch });
  for (const message of upgradeMessages) print(message);
  print(`${paint("mesh dev", "bold")}: a local server and node, with state in ./.mesh`);
  const { agent, description } = await startDevAgent(cleanup, agentBase(url, folder), {
    choice: options.engine,
    image: options.image,
    print: (line) => print(`  ${line}`),
  });
  if (signal.aborted) return;
  const [engine = "", ...notice] = description;
  const fields = [
    ["dashboard", `${url}/`],
    ["node", `${node}, on ${engine}`],
    ["clock", `${localText(surroundings.now(), reader)} ${reader.timeZone}`],
  ] as const;
  for (const line of fieldLines(fields, paint)) print(`  ${line}`);
  for (const line of notice) print(`  ${paint(line, "yellow")}`);
  print("");
  await applyExample(context, client, manifests);
  // Earlier events have been printed; the Job's own events come next.
  const after = await newestEvent(client);
  const job = await createExampleJob(context, client, options.image);
  print("");
  const narrator = createNarrator({
    client,
    print,
    terminal: surroundings.terminal,
    paint,
    reader,
    now: surroundings.now,
  });
  narrator.announce(job);
  const hints = hintsFor(context, client, { url, job });
  const following = followEvents(client, {
    after,
    signal,
    onEvent: async (event) => {
      await narrator.onEvent(event);
      await hints(event);
    },
  });
  await Promise.race([following, agent.failed.then(nodeHasFailed)]);
  return undefined;
}

function nodeHasFailed(reason: unknown): never {
  const why = reason instanceof Error ? reason.message : String(reason);
  const help = "free disk space if needed, then restart: running Jobs are recovered";
  throw cannot("dev.node", `the node failed: ${why}`, help);
}

const agentBase = (serverUrl: string, folder: DevFolder) => ({
  node,
  serverUrl,
  dataDir: folder.agentDir,
  hostPrefix: folder.hostPrefix,
  stopGraceSeconds: 2,
  log: "silent" as const,
});

async function startDevServer(
  cleanup: Cleanup,
  folder: DevFolder,
  { port, pid, env }: { port: number; pid: number; env: Context["surroundings"]["env"] },
): Promise<RunningServer> {
  const config = { dataDir: folder.serverDir, port, dev: true, log: "silent" } as const;
  try {
    const starting = startServer(withAlertVariables(config, env));
    const { started } = await cleanup.track(starting, async (running) => {
      removeNote(folder);
      await running.stop();
    });
    writeNote(folder, { pid, url: started.url });
    return started;
  } catch (error) {
    if (!isStartError(error)) throw error;
    throw startFailure(error, folder, port);
  }
}

/** Rewords a server's startup error for `mesh dev`. */
function startFailure(
  error: { readonly code: string; readonly message: string; readonly help: string },
  folder: DevFolder,
  port: number,
): Error {
  if (error.code === "data-dir.locked") {
    const note = readNote(folder);
    const who = note === undefined ? "" : ` (process ${note.pid}, ${note.url})`;
    return cannot(
      error.code,
      `another mesh dev runs in this folder${who}`,
      "use that one from another shell, or stop it first",
    );
  }
  if (error.code === "listen.in-use") {
    const free = `--port ${port === 7373 ? 7374 : 7373}`;
    return cannot(error.code, `port ${port} is in use by another program`, `try mesh dev ${free}`);
  }
  return cannot(error.code, error.message, error.help);
}

async function applyExample(
  context: Context,
  client: MeshClient,
  { module, cronJob }: ReturnType<typeof exampleManifests>,
): Promise<void> {
  const { surroundings, paint, reader } = context;
  const print = surroundings.terminal.out;
  const verb = (outcome: ApplyAnswer["outcome"]): string =>
    outcome === "updated" ? "reset to the example" : outcome;
  const applied = await client.applyModule(module);
  await client.assignModule(exampleModule, node);
  print(`module/${exampleModule} ${verb(applied.outcome)}: a scheduled container on node ${node}`);
  const scheduled = await client.applyCronJob(namespace, cronJob);
  const when = "a Job each minute, once the last one has ended";
  print(`cronjob/${exampleCronJob} ${verb(scheduled.outcome)}: ${when}`);
  const { nextAt } = await client.cronJob(namespace, exampleCronJob);
  if (nextAt !== undefined) {
    print(paint(`  next at ${nextText(nextAt, { reader, now: surroundings.now() })}`, "dim"));
  }
}

async function createExampleJob(
  context: Context,
  client: MeshClient,
  image: string,
): Promise<string> {
  const taken = (await client.jobs(namespace)).map(({ state }) => state.job.spec.name);
  const name = nextJobName(taken);
  await client.createJob(namespace, read(jobText(image, name), "Job"));
  context.surroundings.terminal.out(
    `job/${name} created: it counts its input, prints a line and ends`,
  );
  return name;
}

/** The example's manifests, which only a malformed or unpinned `--image` makes invalid. */
function exampleManifests(image: string): { module: ModuleManifest; cronJob: CronJobManifest } {
  return {
    module: read(moduleText(image), "Module"),
    cronJob: read(cronJobText(image), "CronJob"),
  };
}

function read<K extends Manifest["kind"]>(text: string, kind: K): Extract<Manifest, { kind: K }> {
  const { manifest, diagnostics } = parseManifestYaml(text);
  if (manifest?.kind === kind) return manifest as Extract<Manifest, { kind: K }>;
  const problem = diagnostics.find(({ severity }) => severity === "error");
  throw badInput("dev.image", `--image: ${problem?.message ?? "is invalid"}`, problem?.help);
}

/** Prints suggested commands once, when the first Job has ended. */
function hintsFor(
  context: Context,
  client: MeshClient,
  { url, job }: { readonly url: string; readonly job: string },
): (event: EventView) => Promise<void> {
  const { surroundings, paint, reader } = context;
  const mesh = surroundings.env.npm_lifecycle_event === undefined ? "mesh" : "npx mesh";
  let given = false;
  return async ({ type, subject }) => {
    const ended = type === "job.succeeded" || type === "job.failed";
    if (given || !ended || subject.name !== job) return;
    given = true;
    const { nextAt } = await client.cronJob(namespace, exampleCronJob);
    const print = surroundings.terminal.out;
    print("");
    print(paint("That was a Job. Next is the schedule; meanwhile, in another shell:", "bold"));
    if (url !== defaultServer) print(`  export MESH_SERVER=${url}`);
    print(`  ${mesh} describe job ${job}`);
    print(`  ${mesh} get runs`);
    print(`  ${mesh} why ${exampleCronJob}`);
    print(`  ${mesh} trigger ${exampleCronJob}`);
    const next =
      nextAt === undefined
        ? ""
        : `It fires at ${nextText(nextAt, { reader, now: surroundings.now() })}. `;
    print(`${next}Ctrl-C stops everything.`);
    print("");
  };
}
