import { joinRequestSchema } from "@mesh/protocol";
import type { FastifyInstance } from "fastify";
import { actingAs } from "../http/actor.ts";
import { actorOf } from "../http/auth.ts";
import type { Routes } from "../http/context.ts";
import {
  joinTokenBody,
  listQuery,
  noBody,
  nodeBody,
  noQuery,
  parseInput,
} from "../http/schemas.ts";
import { readNodeTasks } from "../jobs/lists.ts";
import type { Fleet } from "../model/fleet.ts";
import { removeNode } from "../nodes/lifecycle.ts";
import { syncNode } from "../nodes/modules.ts";
import { cordonNode, readNodePage, readNodes, requireNode } from "../nodes/registry.ts";
import { createJoinToken, hasToken, joinNode, revokeToken } from "../nodes/tokens.ts";

interface OneName {
  Params: { name: string };
}

/** What operators do with nodes. */
export const nodeRoutes: Routes = (app) => {
  const viewOf = async (fleet: Fleet, name: string) => {
    const [view] = await readNodes(fleet, [await requireNode(fleet, name)]);
    return view;
  };

  app.get("/v1/nodes", async ({ fleet, query }) => {
    return readNodePage(fleet, parseInput(listQuery, query));
  });

  app.get<OneName>("/v1/nodes/:name", async ({ fleet, params: { name }, query }) => {
    parseInput(noQuery, query);
    return viewOf(fleet, name);
  });

  app.get<OneName>("/v1/nodes/:name/tasks", async ({ fleet, params: { name }, query }) => {
    return readNodeTasks(fleet, name, parseInput(listQuery, query));
  });

  app.put<OneName>("/v1/nodes/:name", async ({ fleet, params: { name }, query, body }) => {
    parseInput(noQuery, query);
    const { cordoned } = parseInput(nodeBody, body);
    await cordonNode(fleet, name, cordoned);
    return viewOf(fleet, name);
  });

  app.post<OneName>("/v1/nodes/:name/sync", async ({ fleet, params: { name }, query, body }) => {
    parseInput(noQuery, query);
    parseInput(noBody, body);
    await syncNode(fleet, name);
    return viewOf(fleet, name);
  });

  app.delete<OneName>("/v1/nodes/:name", async ({ fleet, params: { name }, query }, reply) => {
    parseInput(noQuery, query);
    await removeNode(fleet, name);
    return reply.code(202).send();
  });

  app.delete<OneName>(
    "/v1/nodes/:name/token",
    async ({ fleet, params: { name }, query }, reply) => {
      parseInput(noQuery, query);
      await revokeToken(fleet, name);
      return reply.code(202).send();
    },
  );

  app.post("/v1/join-tokens", async ({ fleet, query, body }, reply) => {
    parseInput(noQuery, query);
    return reply.code(201).send(await createJoinToken(fleet, parseInput(joinTokenBody, body)));
  });
};

/** The only route without a caller: the join token in the body authenticates it. */
export function joinRoute(
  app: FastifyInstance,
  fleet: Fleet,
  tokens: Readonly<Record<string, string>>,
): void {
  app.post("/v1/agent/join", { config: { isOpen: true } }, async ({ query, body }) => {
    parseInput(noQuery, query);
    const request = parseInput(joinRequestSchema, body);
    if (Object.hasOwn(tokens, request.node)) {
      throw hasToken(request.node, "take the token from the server's settings");
    }
    return joinNode(actingAs(fleet, actorOf({ kind: "node", node: request.node })), request);
  });
}
