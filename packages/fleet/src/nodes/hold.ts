import { createHash } from "node:crypto";
import type { Diagnostic, HostDeclaration } from "@mesh/declaration";
import type { ModuleDifference, PollRequest } from "@mesh/protocol";
import type { Exec, Row } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";

// A node is ahead if its agent has a declaration that this database never sent, as after a restore.
// It then gets no declaration until each module is the same on both sides or the operator has
// decided on it. A declaration is whole, so it cannot be sent for some modules only.

/** Stored from a restore until the agent's first poll, and for as long as the node is ahead. */
export interface Hold {
  /** The newest generation that this database can have sent to the agent. */
  readonly knownGeneration: number;
  /** The modules for which the operator has since chosen the server's version. */
  readonly version: readonly string[];
  /** The modules for which the operator has since chosen whether the node has them. */
  readonly assignment: readonly string[];
  /** What the agent has. Absent until it has polled. */
  readonly agent?: AgentState | undefined;
}

interface AgentState {
  readonly generation: number;
  /** Absent until the agent has reported its modules. */
  readonly modules?: PollRequest["modules"];
  readonly since: number;
}

/** What an operator's command decides about a module. */
type Choice = "version" | "assignment";

export const newHold = (knownGeneration: number): Hold => ({
  knownGeneration,
  version: [],
  assignment: [],
});

export const holdOf = ({ hold }: Pick<NodeRecord, "hold">): Hold | undefined =>
  readStored<Hold | undefined>(hold, undefined);

/** The differences that keep the node held, or `undefined` if its modules are unknown. */
export function differences(
  { agent, version, assignment }: Hold,
  { modules }: HostDeclaration,
): readonly ModuleDifference[] | undefined {
  if (agent?.modules === undefined) return undefined;
  const onNode = new Map(agent.modules.map(({ module, hash }) => [module, hash]));
  const onServer = new Map(modules.map((one) => [one.module, hashOf(one)]));
  const names = [...new Set([...onNode.keys(), ...onServer.keys()])].sort();
  return names.flatMap((module): readonly ModuleDifference[] => {
    if (onNode.get(module) === onServer.get(module)) return [];
    if (onNode.has(module) && onServer.has(module)) {
      return version.includes(module) ? [] : [{ module, kind: "version" }];
    }
    const kind = onNode.has(module) ? "onlyOnNode" : "onlyOnServer";
    return assignment.includes(module) ? [] : [{ module, kind }];
  });
}

/** The hash that the protocol defines for `modules` in a poll. */
function hashOf({ resources }: HostDeclaration["modules"][number]): string {
  return createHash("sha256")
    .update(resources.map(({ hash }) => hash).join())
    .digest("hex");
}

export async function saveHold(
  { database }: Fleet,
  node: string,
  hold: Hold | undefined,
  exec: Exec,
): Promise<void> {
  const text = `update ${database.table("nodes")} set hold = $2 where name = $1`;
  await exec(text, [node, hold === undefined ? null : JSON.stringify(hold)]);
}

/**
 * Records each node's generation in a restored database. Changes before an agent reconnects raise
 * the server's generation, which would hide that the agent is ahead.
 */
export async function holdRestoredNodes(fleet: Fleet): Promise<void> {
  const { database } = fleet;
  await database.transact(async (exec) => {
    const rows = await exec(`select name, generation, hold from ${database.table("nodes")}`, []);
    for (const { name, generation, hold } of rows) {
      const earlier = holdOf({ hold: (hold as string | null) ?? undefined });
      const known = earlier?.knownGeneration ?? (generation as number);
      await saveHold(fleet, name as string, newHold(known), exec);
    }
  });
}

/** Records a decision on a module in the hold of one node, or of all. Returns those nodes. */
export async function recordChoice(
  fleet: Fleet,
  { module, choice, node }: { module: string; choice: Choice; node?: string },
  exec: Exec,
): Promise<readonly string[]> {
  // The update locks the rows against a poll on another server.
  const text = `update ${fleet.database.table("nodes")} set hold = hold where hold is not null
    returning name, hold`;
  const rows = (await exec(text, [])).filter(({ name }) => name === (node ?? name));
  for (const row of rows) {
    const hold = { ...(holdOf({ hold: row.hold as string }) ?? newHold(0)) };
    hold[choice] = [...new Set([...hold[choice], module])];
    await saveHold(fleet, row.name as string, hold, exec);
  }
  return rows.map(({ name }) => name as string);
}

/** A warning for each held node that has the module, to which a list of changes does not apply. */
export async function aheadWarnings(
  { database }: Fleet,
  module: string,
): Promise<readonly Diagnostic[]> {
  const text = `select name, hold from ${database.table("nodes")}
    where hold is not null order by name`;
  const has = ({ hold }: Row): boolean =>
    holdOf({ hold: hold as string })?.agent?.modules?.some((one) => one.module === module) ?? false;
  return (await database.exec(text, [])).filter(has).map(({ name }) => ({
    code: "node.ahead",
    severity: "warning",
    message: `node ${name} has newer modules than the server`,
    pointer: "",
    help: "the listed changes are the server's; what the node already has does not run again",
  }));
}
