import type { TaskView } from "@mesh/protocol";
import { formatDuration } from "@mesh/views";
import type { Command } from "commander";
import { nameOf } from "../../client/names.ts";
import { pathText } from "../../describe/claim.ts";
import { cannot } from "../../errors/command-error.ts";
import { isNotFound } from "../../errors/report.ts";
import { parseSeconds } from "../../input/instants.ts";
import { examples } from "../../output/help.ts";
import { namesText } from "../../output/table.ts";
import { fromNow } from "../../output/times.ts";
import { type Context, contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** Commands that add, cordon, drain and remove nodes. */
export function addNodeCommands(program: Command, surroundings: Surroundings): void {
  addMembership(program, surroundings);
  addCordons(program, surroundings);
  addDrain(program, surroundings);
}

function addMembership(program: Command, surroundings: Surroundings): void {
  const node = program.command("node").description("Add, sync and remove nodes");
  node
    .command("token")
    .description("Create a join token and print the command that uses it")
    .option("--expires <time>", "lifetime of the token, from 1m to 30d", "1d")
    .addHelpText("after", examples("mesh node token --expires 1h"))
    .action(async ({ expires }: { expires: string }, command: Command) => {
      const context = contextOf(command, surroundings);
      const expiresSeconds = parseSeconds(expires, { option: "--expires" });
      const made = await context.client.createJoinToken({ expiresSeconds });
      show(context, made, () => joinLines(context, made));
    });
  node
    .command("revoke")
    .description("Revoke a node's token; it can rejoin with a new join token")
    .argument("<node>", "the node's name")
    .addHelpText("after", examples("mesh node revoke web-1"))
    .action(async (word: string, _: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const name = nameOf(context, word, "nodes");
      await context.client.revokeNode(name);
      show(context, { node: name }, () => [
        `node/${name} must join again: ${context.lineFor("node token")}`,
      ]);
    });
  node
    .command("sync")
    .description("Replace the newer modules that a node kept after a restore with the server's")
    .argument("<node>", "the node's name")
    .addHelpText("after", "\nThis can remove services, and run older run-once steps again.")
    .addHelpText("after", examples("mesh node sync web-1"))
    .action(async (word: string, _: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const name = nameOf(context, word, "nodes");
      const view = await context.client.syncNode(name);
      const modules = view.modules.join(", ") || "none";
      show(context, view, () => [`node/${name} gets the server's modules: ${modules}`]);
    });
  node
    .command("remove")
    .description("Remove a stopped node with its token, modules and volume claims")
    .argument("<node>", "the node's name")
    .addHelpText("after", examples("mesh node remove web-1"))
    .action(async (word: string, _: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const name = nameOf(context, word, "nodes");
      // A node that has joined and never registered has only a token to remove.
      const claims = await context.client.nodeClaims(name).catch((error: unknown) => {
        if (isNotFound(error)) return [];
        throw error;
      });
      await context.client.removeNode(name);
      show(context, { node: name, ...(claims.length > 0 && { claims }) }, () => [
        `node/${name} removed`,
        ...claims.map((claim) => `  the data of claim ${claim.name} stays in ${pathText(claim)}`),
      ]);
    });
}

function joinLines(
  { serverUrl, surroundings }: Context,
  { token, expiresAt }: { readonly token: string; readonly expiresAt: number },
): readonly string[] {
  const isLocal = /^https?:\/\/(localhost|127\.|\[::1\])/.test(serverUrl);
  const expiry = fromNow(expiresAt, surroundings.now());
  return [
    "Run this as root on the new machine, with @mesh/agent installed:",
    "",
    `  MESH_SERVER=${serverUrl} MESH_JOIN_TOKEN=${token} MESH_NODE=$(hostname -s) mesh-agent`,
    "",
    "If it is installed in a project, use npx mesh-agent there.",
    "A root agent runs Jobs as an unprivileged user. To run them as a specific user, as cron",
    "does, start the agent as that user and also set MESH_AGENT_DATA_DIR=~/mesh.",
    "Without Docker or Podman, Jobs can run as plain processes: see docs/fleet/import-hosts.md.",
    `Any number of machines can join with it; it expires ${expiry}.`,
    ...(isLocal
      ? [`Another machine cannot reach ${serverUrl}: use the server's network address instead.`]
      : []),
  ];
}

function addCordons(program: Command, surroundings: Surroundings): void {
  const set = async (word: string, cordoned: boolean, command: Command): Promise<void> => {
    const context = contextOf(command, surroundings);
    const name = nameOf(context, word, "nodes");
    const view = await context.client.cordonNode(name, cordoned);
    const text = cordoned ? "cordoned: it gets no new tasks" : "uncordoned";
    show(context, view, () => [`node/${name} ${text}`]);
  };
  program
    .command("cordon")
    .description("Mark a node as unschedulable; running tasks continue")
    .argument("<node>", "the node's name")
    .addHelpText("after", examples("mesh cordon web-1"))
    .action((name: string, _: unknown, command: Command) => set(name, true, command));
  program
    .command("uncordon")
    .description("Mark a node as schedulable")
    .argument("<node>", "the node's name")
    .addHelpText("after", examples("mesh uncordon web-1"))
    .action((name: string, _: unknown, command: Command) => set(name, false, command));
}

const POLL_MS = 1_000;

function addDrain(program: Command, surroundings: Surroundings): void {
  program
    .command("drain")
    .description("Cordon a node and wait for its Jobs to finish")
    .argument("<node>", "the node's name")
    .option("--timeout <time>", "give up after this, for example 10m; the node stays cordoned")
    .addHelpText("after", examples("mesh drain web-1 --timeout 10m"))
    .action(async (word: string, { timeout }: { timeout?: string }, command: Command) => {
      const context = contextOf(command, surroundings);
      const name = nameOf(context, word, "nodes");
      const seconds =
        timeout === undefined ? undefined : parseSeconds(timeout, { option: "--timeout" });
      const { modules } = await context.client.cordonNode(name, true);
      await untilEmpty(context, name, seconds);
      const help = `, but still runs ${modules.join(", ")} until you run mesh unassign`;
      show(context, { node: name, modules }, () => [
        `node/${name} drained${modules.length === 0 ? "" : help}`,
      ]);
    });
}

/** Waits until the node has no tasks, and prints them whenever they change. */
async function untilEmpty(
  { client, json, surroundings, lineFor }: Context,
  name: string,
  seconds: number | undefined,
): Promise<void> {
  let isAsked = false;
  const asked = surroundings.stopAsked().then(() => {
    isAsked = true;
  });
  const beginning = surroundings.now();
  const help = `it stays cordoned; ${lineFor(`uncordon ${name}`)} makes it schedulable`;
  let lastText = "";
  // Poll twice, because a task may have been in flight when the node was cordoned.
  for (let empty = 0; empty < 2;) {
    const tasks = await client.nodeTasks(name);
    empty = tasks.length === 0 ? empty + 1 : 0;
    const text = tasksText(tasks);
    if (tasks.length > 0 && text !== lastText && !json) {
      surroundings.terminal.out(`node/${name} cordoned; it still has ${text}`);
    }
    lastText = text;
    if (empty === 2) return;
    if (isAsked) throw cannot("drain.stopped", `node ${name} still had ${text}`, help);
    if (seconds !== undefined && surroundings.now() - beginning >= seconds * 1000) {
      const after = formatDuration(seconds * 1000);
      throw cannot("drain.timeout", `after ${after} node ${name} still has ${text}`, help);
    }
    await Promise.race([asked, new Promise((resolve) => setTimeout(resolve, POLL_MS))]);
  }
}

function tasksText(tasks: readonly TaskView[]): string {
  const names = tasks.map(({ namespace, jobName }) => `${namespace}/${jobName}`);
  return `${tasks.length === 1 ? "a task" : `${tasks.length} tasks`}: ${namesText(names)}`;
}
