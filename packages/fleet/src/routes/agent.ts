import {
  heartbeatRequestSchema,
  outputRequestSchema,
  pollRequestSchema,
  registerRequestSchema,
  reportsRequestSchema,
} from "@mesh/protocol";
import { checkLabelName } from "../admission/manifests.ts";
import { handlePoll } from "../dispatch/poll.ts";
import { acceptReports } from "../dispatch/reports.ts";
import { requireOwnNode } from "../http/auth.ts";
import { type Routes, signalOf } from "../http/context.ts";
import { noQuery, parseInput } from "../http/schemas.ts";
import { storeOutput } from "../jobs/logs.ts";
import { requireOwnAgent } from "../nodes/agents.ts";
import { acceptHeartbeat, registerNode } from "../nodes/lifecycle.ts";
import { outdatedAgent } from "../nodes/outdated-agents.ts";

/** Agents send less than this at a time. */
const REPORTS_BYTES = 8 * 1024 * 1024;

export const agentRoutes: Routes = (app, { fleet }) => {
  app.addHook("preHandler", async ({ query }) => void parseInput(noQuery, query));

  app.post("/v1/agent/register", async (request) => {
    const body = parseInput(registerRequestSchema, request.body);
    requireOwnNode(request, body.node);
    checkLabelName(body.node, "a node's name");
    return registerNode(fleet, body, request.ip);
  });

  app.post("/v1/agent/heartbeat", async (request) => {
    const body = parseInput(heartbeatRequestSchema, request.body);
    requireOwnNode(request, body.node);
    return acceptHeartbeat(fleet, body);
  });

  app.post("/v1/agent/work", async (request, reply) => {
    const body = parseInput(pollRequestSchema, request.body);
    requireOwnNode(request, body.node);
    const { caller } = request;
    const isStillKnown = caller.kind === "node" ? caller.isStillKnown : undefined;
    return handlePoll(fleet, body, { gone: signalOf(reply), isStillKnown });
  });

  // Only an outdated agent polls at this path.
  app.post("/v1/agent/poll", async () => {
    throw outdatedAgent(404);
  });

  app.post("/v1/agent/reports", { bodyLimit: REPORTS_BYTES }, async (request) => {
    const body = parseInput(reportsRequestSchema, request.body);
    requireOwnNode(request, body.node);
    return acceptReports(fleet, body);
  });

  app.post("/v1/agent/output", { bodyLimit: REPORTS_BYTES }, async (request) => {
    const body = parseInput(outputRequestSchema, request.body);
    requireOwnNode(request, body.node);
    await requireOwnAgent(fleet, body);
    await storeOutput(fleet, body);
    return {};
  });
};
