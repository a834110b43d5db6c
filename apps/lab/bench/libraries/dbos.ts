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
}

export interface Dbos extends DbosClient {
  runStep<T>(run: () => Promise<T>, options: { name: string }): Promise<T>;
  sleep(ms: number): Promise<void>;
  recv(topic: string, timeoutSeconds: number): Promise<unknown>;
  startWorkflow(workflow: Workflow): () => Promise<Handle>;
}

async function client({ location, peersFolder, cleanup }: Place): Promise<DbosClient> {
  const { DBOSClient } = peerLoader(peersFolder)("@dbos-inc/dbos-sdk");
  const opened = await DBOSClient.create({ systemDatabaseUrl: location });
  cleanup.defer(() => opened.destroy());
  return opened;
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
