import { createHash, randomBytes } from "node:crypto";
import type { JoinRequest, JoinToken } from "@mesh/protocol";
import { checkLabelName } from "../admission/manifests.ts";
import { notFound } from "../admission/not-found.ts";
import { refusal } from "../errors/api-error.ts";
import { serverEvent } from "../events/feed.ts";
import type { Fleet } from "../model/fleet.ts";
import { nodeEvent } from "./registry.ts";

/** Only digests are stored, so that nobody can use what a backup contains. */
export const digestOf = (token: string): Buffer => createHash("sha256").update(token).digest();

const textOf = (token: string): string => digestOf(token).toString("hex");
const newToken = (kind: "join" | "node"): string =>
  `mesh-${kind}-${randomBytes(32).toString("base64url")}`;

const DAY_SECONDS = 86_400;
/** A token that is no longer valid is refused after this time, by every server. */
const KNOWN_MS = 5_000;

/** Makes a token with which new nodes can get tokens of their own, until it expires. */
export async function createJoinToken(
  { database, scheduler, feed }: Fleet,
  { expiresSeconds = DAY_SECONDS }: { readonly expiresSeconds?: number | undefined },
): Promise<JoinToken> {
  const tokens = database.table("tokens");
  const now = scheduler.now();
  const [token, expiresAt] = [newToken("join"), now + expiresSeconds * 1000];
  await database.exec(`delete from ${tokens} where expires_at <= $1`, [now]);
  await database.exec(
    `insert into ${tokens} (digest, created_at, expires_at) values ($1, $2, $3)`,
    [textOf(token), now, expiresAt],
  );
  const message = `A join token is created, valid until ${new Date(expiresAt).toISOString()}`;
  feed.emit(serverEvent("join-token.created", message));
  return { token, expiresAt };
}

/**
 * Gives the node a token of its own. A node that has one keeps it, unless it was never used: then
 * the response with that token was lost.
 */
export async function joinNode(
  { database, scheduler, feed }: Fleet,
  { node, joinToken }: JoinRequest,
): Promise<{ readonly token: string }> {
  checkLabelName(node, "a node's name");
  const [tokens, nodes] = [database.table("tokens"), database.table("nodes")];
  const [token, now] = [newToken("node"), scheduler.now()];
  const stored = await database.transact(async (exec) => {
    const known = await exec(
      `select digest from ${tokens} where digest = $1 and node is null and expires_at > $2`,
      [textOf(joinToken), now],
    );
    if (known.length === 0) {
      const help = "create a new one: mesh node token";
      throw refusal(401, "join.token", "the join token is invalid or has expired", help);
    }
    return exec(
      `insert into ${tokens} as t (digest, node, joined_with, created_at) values ($1, $2, $3, $4)
        on conflict (node) do update set digest = excluded.digest,
          joined_with = excluded.joined_with, created_at = excluded.created_at
        where not exists (select 1 from ${nodes} n
          where n.name = excluded.node and n.seen_at >= t.created_at)
        returning digest`,
      [textOf(token), node, textOf(joinToken), now],
    );
  });
  if (stored.length === 0) throw hasToken(node, `run: mesh node revoke ${node}`);
  feed.emit(nodeEvent(node, "node.token-issued", "has exchanged a join token for its own"));
  return { token };
}

/** Nobody can take over a node that has a token. `way` says how its owner can get another one. */
export function hasToken(node: string, way: string) {
  const message = `node ${node} has a token already`;
  const help = `if this is another machine, give it another name; if it is the same one, ${way}`;
  return refusal(409, "join.taken", message, help);
}

/** Deletes the token of node $1, and the join token that it came with. */
export const revoking = (tokens: string): string => `delete from ${tokens} where node = $1
  or digest in (select joined_with from ${tokens} where node = $1) returning digest`;

/** Ends the node's token, and the join token that it came with. The node can join again. */
export async function revokeToken(fleet: Fleet, node: string): Promise<void> {
  const { database, feed } = fleet;
  const revoked = await database.exec(revoking(database.table("tokens")), [node]);
  if (revoked.length === 0) throw await notFound(fleet, "node", node, { what: "token of node" });
  feed.emit(nodeEvent(node, "node.revoked", "can no longer use its token"));
}

/** Finds whose token it is, by its digest. The result may be a few seconds old. */
export type NodeOfToken = (digest: Buffer) => Promise<string | undefined>;

export function tokenReader({ database, scheduler }: Fleet): NodeOfToken {
  const known = new Map<string, { readonly node: string; readonly at: number }>();
  const text = `select node from ${database.table("tokens")} where digest = $1
    and node is not null`;
  return async (digest) => {
    const key = digest.toString("hex");
    const at = scheduler.now();
    const found = known.get(key);
    // A clock that was set back must not extend a cache entry.
    if (found !== undefined && Math.abs(at - found.at) < KNOWN_MS) return found.node;
    known.delete(key);
    const [row] = await database.exec(text, [key]);
    if (row === undefined) return undefined;
    const node = row.node as string;
    known.set(key, { node, at });
    return node;
  };
}
