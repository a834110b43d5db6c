import {
  type ApiParts,
  answerApi,
  liveStreams,
  type PageRoute,
  pageFile,
} from "@mesh/scheduler/engine";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { callsOf } from "../../cronjobs/actions.ts";
import { isRefusal } from "../../errors/api-error.ts";
import type { Fleet } from "../../fleet.ts";
import { readOutput } from "../../jobs/logs.ts";
import { listNodes, readNodes } from "../../nodes/registry.ts";
import { containerStrips } from "../../problems/containers.ts";
import { attentionOf, namingOf } from "../../problems/list.ts";
import { isReadOnly } from "../auth.ts";
import type { HttpParts } from "../context.ts";

/** A page shows so many pieces of what a run has printed, and so many nodes. */
const PIECES = 1_000;
const NODES = 1_000;

/** What only the page of a control plane asks for. */
export const pageRoutesOf = (fleet: Fleet): readonly PageRoute[] => [
  {
    method: "GET",
    path: /^nodes$/,
    parameters: [],
    answer: async () => readNodes(fleet, await listNodes(fleet, NODES)),
  },
  { method: "GET", path: /^containers$/, parameters: [], answer: () => containerStrips(fleet) },
  {
    method: "GET",
    path: /^output\/([^/]+)$/,
    parameters: [],
    answer: (_, run) => readOutput(fleet, run, { from: 0, limit: PIECES, waitSeconds: 0 }),
  },
];

/** The page itself, which holds no data: whoever sees it still has to sign in. */
export function pageRoutes(app: FastifyInstance): void {
  for (const path of ["/", "/page.js", "/page.css"]) {
    app.get(path, { config: { isOpen: true } }, () => pageFile(path));
  }
  app.get("/openapi.json", { config: { isOpen: true } }, async () => {
    const { default: document } = await import("../../../../../docs/reference/openapi.json");
    return document;
  });
}

/** What the dashboard's API works with on a server. */
function apiPartsOf(fleet: Fleet): ApiParts {
  return {
    calls: callsOf(fleet),
    ready: async () => fleet.runtime,
    naming: namingOf(fleet),
    about: { title: "Mesh", parts: ["nodes", "output"] },
    attention: () => attentionOf(fleet),
    more: pageRoutesOf(fleet),
    errorResponse: (error) =>
      isRefusal(error)
        ? Response.json({ error: error.error }, { status: error.status })
        : undefined,
  };
}

/** What the page asks for, and what it can change: for operators. */
export function pageApiRoutes(app: FastifyInstance, { fleet }: HttpParts): void {
  const live = liveStreams(async () => fleet.runtime);
  app.addHook("preClose", async () => live.close());
  const parts = apiPartsOf(fleet);
  const answer = (request: FastifyRequest) => {
    const { method, url, body: parsed, caller } = request;
    const body = parsed ? Response.json(parsed).body : null;
    return answerApi(
      { ...parts, calls: callsOf(request.fleet) },
      { method, url: `http://localhost${url}`, body },
      isReadOnly(caller) ? "read" : true,
    );
  };
  app.get("/api/live", { config: { isEndless: true } }, () => live.open());
  app.get("/api/*", answer);
  app.post("/api/*", answer);
}
