import { safeParseImageReference } from "@mesh/declaration";
import type Dockerode from "dockerode";
import type { ContainerSpec, ContainerState } from "../engine.ts";
import { EngineError } from "../errors.ts";
import { readLabels } from "../labels.ts";
import { type Connection, withTimeout } from "./connection.ts";
import builds from "./init-builds.json" with { type: "json" };
import { isCustomStopSignal } from "./interruption.ts";
import { archiveOf } from "./tar.ts";

// Podman does not record every stop, so a stopped program that exits with 0 would look finished.
// Jobs and runs therefore start through a small init, which turns that exit into a failure. Its
// source is `init/mesh-init.c`.
//
// tini and catatonit would pass the exit code 0 on, a script would need a shell in the image, and a
// systemd drop-in would need setup on every node.

const NAME = ".mesh-init";
const PATH = `/${NAME}`;
/** The init's exit codes and its whole output if it cannot run the program. */
const START_FAILURE = { codes: [126, 127], output: /^mesh-init: ((?:cannot run|no command).*)\n$/ };

/** What an image says about its program. Podman omits the fields that are not set. */
export interface ImageCommand {
  readonly Entrypoint?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
  readonly StopSignal?: string;
}

/** The images whose program must be process 1, by name without a tag or digest. */
export type ImagesWithoutInit = readonly string[] | "all";

export interface InitOptions {
  readonly host: string;
  readonly imagesWithoutInit?: ImagesWithoutInit | undefined;
}

/** Whether a container gets the init. A service does not, because its exit code is not a result. */
export function needsInit(
  { image, labels }: Pick<ContainerSpec, "image" | "labels">,
  { host, imagesWithoutInit = [] }: InitOptions,
): boolean {
  if (imagesWithoutInit === "all" || readLabels(host, labels)?.kind === "service") return false;
  return !imagesWithoutInit.map(repositoryOf).includes(repositoryOf(image));
}

/** Whether a container was created with the init, whatever the agent's settings are now. */
export function hasInit({ Path }: Dockerode.ContainerInspectInfo): boolean {
  return Path === PATH;
}

/** Returns the spec with the init as its entrypoint. */
export function withInit<Spec extends ContainerSpec>(spec: Spec, image: ImageCommand): Spec {
  const entrypoint = [PATH, isCustomStopSignal(image.StopSignal) ? "custom" : "standard"];
  return { ...spec, entrypoint, command: commandLineOf(spec, image) };
}

/** What the engine would run. A given entrypoint also discards the image's default arguments. */
export function commandLineOf(
  { entrypoint, command = [] }: Pick<ContainerSpec, "entrypoint" | "command">,
  image: ImageCommand,
): readonly string[] {
  const program = entrypoint ?? image.Entrypoint ?? [];
  const args = command.length > 0 || entrypoint !== undefined ? command : (image.Cmd ?? []);
  // [""] is the engines' way to write "no entrypoint".
  return program.length === 1 && program[0] === "" ? args : [...program, ...args];
}

/**
 * Copies the init into a container that needs it and does not run. Unlike a mount, a copy needs no
 * folder that the engine can see and execute from, and no SELinux label.
 */
export async function installInit(
  connection: Connection,
  container: Dockerode.ContainerInspectInfo,
): Promise<void> {
  if (!hasInit(container) || container.State.Running) return;
  const archive = archiveOf({ [NAME]: initFor(process.arch).toString("latin1") }, 0o555);
  const copy = connection.docker.getContainer(container.Id).putArchive(archive, { path: "/" });
  await withTimeout(connection, copy);
}

/** Reports a command that the init could not run as Docker does: as a failure to start. */
export async function withStartFailure(
  state: ContainerState,
  readOutput: () => Promise<string>,
): Promise<ContainerState> {
  if (state.phase !== "exited" || state.exit.kind !== "code") return state;
  if (!START_FAILURE.codes.includes(state.exit.exitCode)) return state;
  const [, message] = START_FAILURE.output.exec(await readOutput().catch(() => "")) ?? [];
  return message === undefined ? state : { ...state, exit: { kind: "neverStarted", message } };
}

/** The init for a value of `process.arch`. */
export function initFor(arch: string): Buffer {
  const programs: Readonly<Record<string, string>> = builds.programs;
  const program = programs[arch];
  if (program !== undefined) return Buffer.from(program, "base64");
  const known = Object.keys(programs).join(", ");
  const help = `set imagesWithoutInit to all, or use Docker or a Node.js for one of ${known}`;
  throw new EngineError("refused", `Mesh cannot run Jobs on Podman on ${arch}: ${help}`);
}

/** An image's name with its registry, and without its tag or digest. */
export function repositoryOf(image: string): string {
  const parsed = safeParseImageReference(image);
  return parsed.ok ? parsed.value.canonical.replace(/[:@][^/]*$/, "") : image;
}
