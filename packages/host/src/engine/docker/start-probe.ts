import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { ContainerSpec } from "../engine.ts";
import { isEngineError, messageOf } from "../errors.ts";
import { type Connection, statusOf, withTimeout } from "./connection.ts";
import { lacksCommand } from "./start-failure.ts";

const ABSENT_COMMAND = "/absent";
const NOBODY = 65_534;
/** The messages of crun and runc for an id outside the engine's user namespace. */
const UNMAPPED_ID = /unmapped|(setgroups|set(res)?[ug]id|chown).*invalid argument/i;
/** An archive without files is two blocks of zeros. */
const EMPTY_TAR_BYTES = 1024;
/** It has limits, as a task has, so that its start needs the same cgroup controllers. */
const PROBE_SPEC = {
  labels: { "mesh.probe": "start" },
  command: [ABSENT_COMMAND],
  environment: {},
  mounts: [],
  memoryBytes: 64 * 1024 ** 2,
  cpuMillicores: 500,
  pids: 64,
};

interface Containers {
  create(spec: ContainerSpec): Promise<string>;
  start(id: string): Promise<void>;
}

/**
 * Starts a container of an empty image, which is imported and so needs no registry. An engine that
 * works gets as far as finding that the command does not exist, or as starting the init on Podman.
 * Rejects otherwise.
 */
export async function probeStart(
  connection: Connection,
  containers: Containers,
  { host, uid = NOBODY }: { readonly host: string; readonly uid?: number | undefined },
): Promise<void> {
  const { docker } = connection;
  const name = `mesh-probe-${host.toLowerCase()}`;
  // Podman ignores the tag of an import.
  const image = `localhost/${name}`;
  const remove = async (): Promise<void> => {
    const removal = docker.getContainer(name).remove({ force: true });
    await withTimeout(connection, removal).catch(() => undefined);
    await withTimeout(connection, docker.getImage(image).remove()).catch(() => undefined);
  };
  // A killed agent or a broken engine may have left the last one.
  await remove();
  let id: string | undefined;
  try {
    const archive = Readable.from([Buffer.alloc(EMPTY_TAR_BYTES)]);
    await withTimeout(connection, docker.importImage(archive, { repo: image }).then(text));
    id = await containers.create({ ...PROBE_SPEC, name, image, uid, gid: uid });
    await containers.start(id);
  } catch (error) {
    // A policy that forbids the image or the container says nothing about the engine's state.
    const isForbidden =
      (statusOf(error) ?? 500) < 500 || (isEngineError(error) && error.code === "neverStarted");
    const hasPassed =
      id === undefined ? isForbidden : lacksCommand(messageOf(error), ABSENT_COMMAND);
    if (!hasPassed) throw withHelp(error, uid);
  } finally {
    await remove();
  }
}

function withHelp(cause: unknown, uid: number): unknown {
  const message = messageOf(cause);
  if (!UNMAPPED_ID.test(message)) return cause;
  const help =
    uid === NOBODY
      ? "give its user 65536 ids in /etc/subuid and /etc/subgid"
      : "add the ids of bound.accountRange to its user namespace, " +
        "or for a rootless engine, run the agent as its user";
  return new Error(`the engine cannot use uid ${uid}; ${help} (${message})`, { cause });
}
