import { peerLoader } from "../base/peers.ts";
import { type Library, type Place, SLOTS } from "./library.ts";
import { forEachIndex } from "./load.ts";
import { repeat, type Trial } from "./trial.ts";

export const dbos: Library = {
  title: "DBOS",
  storage: "postgres",
  packages: ["@dbos-inc/dbos-sdk"],
  settings: {},
  client,
  install: ({ location, peersFolder }) =>
    peerLoader(peersFolder)("@dbos-inc/dbos-sdk").DBOS.migrate(location),
};

type Workflow = () => Promise<unknown>;

interface Handle {
  readonly workflowID: string;
  getResult(): Promise<unknown>;
}

export interface DbosClient {
  send(workflowId: string, message: unknown, topic: string): Promise<void>;
  /** Launches DBOS in the client's process. The client itself listens for no notification. */
  launch(): Promise<Dbos>;
}

export interface Dbos extends Pick<DbosClient, "send"> {
  runStep<T>(run: () => Promise<T>, options: { name: string }): Promise<T>;
  sleep(ms: number): Promise<void>;
  recv(topic: string, timeoutSeconds: number): Promise<unknown>;
  writeStream(key: string, value: unknown): Promise<void>;
  closeStream(key: string): Promise<void>;
  readStream(workflowId: string, key: string): AsyncIterable<unknown>;
  startWorkflow(workflow: Workflow): () => Promise<Handle>;
}

async function client(place: Place): Promise<DbosClient> {
  const { location, peersFolder, cleanup } = place;
  const { DBOSClient } = peerLoader(peersFolder)("@dbos-inc/dbos-sdk");
  const opened = await DBOSClient.create({ systemDatabaseUrl: location });
  cleanup.defer(() => opened.destroy());
  return Object.assign(opened, { launch: async () => (await start(place, async () => {})).dbos });
}

/** Launches DBOS with `main` as a workflow, which can call an empty child workflow. */
export async function start(
  { location, peersFolder, cleanup }: Place,
  main: (dbos: Dbos, child: Workflow) => Promise<unknown>,
): Promise<{ dbos: Dbos; workflow: Workflow }> {
  const { DBOS } = peerLoader(peersFolder)("@dbos-inc/dbos-sdk");
  const child = DBOS.registerWorkflow(async () => 1, { name: "child" });
  const workflow = DBOS.registerWorkflow(() => main(DBOS, child), { name: "main" });
  DBOS.setConfig({
    name: "bench",
    systemDatabaseUrl: location,
    enableOTLP: false,
    tracingEnabled: false,
    runAdminServer: false,
    logLevel: "error",
  });
  await DBOS.launch();
  cleanup.defer(() => DBOS.shutdown({ deregister: true }));
  return { dbos: DBOS, workflow };
}

/** Times one workflow that takes as many turns as the size says. */
export async function loop(
  trial: Trial,
  turn: (dbos: Dbos, child: Workflow) => Promise<unknown>,
): Promise<void> {
  const { workflow } = await start(trial, (...args) => repeat(trial.size, () => turn(...args)));
  await trial.time(workflow);
}

/** Times workflows that are called directly, which is faster than a queue of DBOS, as that polls. */
export async function drain(trial: Trial, main: (dbos: Dbos) => Promise<unknown>): Promise<void> {
  const { workflow } = await start(trial, main);
  await trial.time(() => forEachIndex(trial.size, SLOTS, () => workflow()));
}
