import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { FILES, OF_SCHEDULERS, OF_SERVERS } from "./dashboard-operations.ts";
import { forGenerators } from "./for-generators.ts";
import { type Operation, type Operations, object, ref, V1 } from "./operations.ts";
import { RECOVERY } from "./recovery-operations.ts";
import { responseSchemas, type Schema } from "./schemas.ts";

/** The HTTP API of the server as OpenAPI has it. */
export function openApiDocument(): Schema {
  const schemas = {
    JobRequest: manifestSchema("job"),
    CronJobRequest: manifestSchema("cronjob"),
    ModuleRequest: manifestSchema("module"),
    ...responseSchemas(),
  };
  return {
    openapi: "3.1.1",
    info: {
      title: "Mesh",
      version: "1",
      license: { name: "MIT", identifier: "MIT" },
      description: DESCRIPTION,
    },
    servers: [{ url: "/" }],
    security: [{ token: [] }],
    tags: GROUPS.map(([name, description]) => ({ name, description })),
    paths: pathsOf(GROUPS),
    components: {
      schemas,
      responses: {
        Refused: errorOf("Rejected without changes: `code` says why", ref("ErrorAnswer")),
        PageRefused: errorOf("Rejected without changes", PAGE_ERROR),
      },
      securitySchemes: { token: { type: "http", scheme: "bearer" } },
    },
  };
}

const DESCRIPTION = `Schedules, Jobs, modules and nodes of a Mesh server.

Instants are epoch milliseconds under \`/v1\`, and ISO 8601 strings under \`/api\`.
A read-only token can use every GET route except \`/v1/backup\`.
Every response has the header \`x-request-id\`, which identifies the request in the server's log.
A later release may add fields to responses.`;

const GROUPS: readonly (readonly [string, string, Operations])[] = [
  ["Jobs", "Containers that run to completion, with their attempts and output", V1.JOBS],
  ["CronJobs", "Schedules that create Jobs, and their runs", V1.CRONJOBS],
  ["Recovery", "Problems, explanations, reruns, backfills and the global pause", RECOVERY],
  ["Modules", "Resources assigned to nodes", V1.MODULES],
  ["Nodes", "Machines that run Jobs", V1.NODES],
  ["Server", "The server itself, its namespaces, secrets and events", V1.SERVER],
  ["Agents", "Routes for agents, which use a node token", V1.AGENTS],
  [
    "Page",
    "Dashboard routes, also served by `scheduler.handler` of `@mesh/scheduler`",
    { ...OF_SCHEDULERS.SCHEDULES, ...OF_SCHEDULERS.JOBS, ...OF_SCHEDULERS.LINK },
  ],
  ["Page of a server", "Dashboard routes that only the server has", OF_SERVERS],
  ["Files", "Dashboard assets and this document, without a token", FILES],
];

const PAGE_ERROR = object({
  error: {
    type: "object",
    properties: { message: { type: "string" }, code: { type: "string" }, help: { type: "string" } },
    required: ["code", "message"],
  },
});

/** The schema of a manifest as people write it. */
function manifestSchema(kind: string): Schema {
  const file = createRequire(import.meta.url).resolve(`@mesh/declaration/schema/${kind}.json`);
  const { $schema: _, ...schema } = JSON.parse(readFileSync(file, "utf8")) as Schema;
  return forGenerators(schema);
}

function pathsOf(groups: typeof GROUPS): Schema {
  const paths: Record<string, Schema> = {};
  for (const [tag, , operations] of groups) {
    for (const [key, operation] of Object.entries(operations)) {
      const [method = "", path = ""] = key.split(" ");
      const own = { [method.toLowerCase()]: operationOf(method, path, operation, tag) };
      paths[path] = { ...paths[path], ...own };
    }
  }
  return paths;
}

/** Descriptions of path parameters. */
const PATH_PARAMETERS: Readonly<Record<string, string>> = {
  ns: "The namespace, such as `default`.",
  name: "The name; for a Job, also its id.",
  node: "The name of a node.",
  run: "The id of a task, or of the run of a scheduled container.",
  id: "The id of a Job, which is that of its run, too.",
};

function operationOf(method: string, path: string, operation: Operation, tag: string): Schema {
  const { does, query = {}, needs = [], body, isOpen } = operation;
  const pathParameters = [...path.matchAll(/\{(\w+)\}/g)].map(([, name = ""]) => ({
    name,
    in: "path",
    required: true,
    description: PATH_PARAMETERS[name],
    schema: { type: "string" },
  }));
  const options = Object.entries(query).map(([name, { description, ...schema }]) => ({
    name,
    in: "query",
    required: needs.includes(name),
    schema,
    ...(description === undefined ? {} : { description }),
  }));
  const parameters = [...pathParameters, ...options];
  const words = `${method.toLowerCase()}${path}`.match(/\w+/g) ?? [];
  return {
    operationId: words.join("_"),
    summary: does,
    tags: [tag],
    ...(isOpen ? { security: [] } : {}),
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(body === undefined
      ? {}
      : { requestBody: { required: true, ...json(forGenerators(body)) } }),
    responses: responsesOf(path, operation),
  };
}

const json = (schema: Schema): Schema => ({ content: { "application/json": { schema } } });
const errorOf = (description: string, schema: Schema): Schema => ({ description, ...json(schema) });

function responsesOf(path: string, { response, type, status }: Operation): Schema {
  const isEmpty = response === undefined && type === undefined;
  const content = type === undefined ? response && json(response) : { content: { [type]: {} } };
  const refused = { $ref: `#/components/responses/${/^.api/.test(path) ? "Page" : ""}Refused` };
  const failing = errorOf("The server is unhealthy or unavailable", {
    anyOf: [ref("HealthView"), ref("ErrorAnswer")],
  });
  return {
    [status ?? (isEmpty ? 202 : 200)]: { description: isEmpty ? "Done" : "Success", ...content },
    "4XX": refused,
    "5XX": path === "/v1/health" ? failing : refused,
  };
}
