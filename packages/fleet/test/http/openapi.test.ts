import { readFileSync, writeFileSync } from "node:fs";
import { Validator } from "@seriousme/openapi-schema-validator";
import { Ajv2020 } from "ajv/dist/2020.js";
import { describe, expect, it } from "vitest";
import { openApiDocument } from "../../openapi/document.ts";
import { leaveClaim } from "../support/claims.ts";
import {
  advanceWith,
  type Bench,
  IMAGE,
  MINUTE,
  NOON,
  startBench,
  withHost,
} from "../support/harness.ts";
import { nameless, routesOf } from "../support/routes.ts";
import { minutely } from "../support/schedules.ts";

const FILE = new URL("../../../../docs/reference/openapi.json", import.meta.url);
if (process.env.UPDATE_OPENAPI) writeFileSync(FILE, JSON.stringify(openApiDocument()));

interface Operation {
  readonly responses: Readonly<Record<string, { readonly content?: Json }>>;
}
type Json = Readonly<Record<"application/json", { readonly schema: object }>>;

const document = JSON.parse(readFileSync(FILE, "utf8")) as {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: object;
};

describe("the OpenAPI document", () => {
  it("matches the request schemas and response types", () => {
    expect(document).toEqual(JSON.parse(JSON.stringify(openApiDocument())));
  }, 120_000);

  it("is valid", async () => {
    const { valid, errors } = await new Validator().validate(document);
    expect({ valid, errors }).toEqual({ valid: true, errors: undefined });
  });

  it("has every route that the server has, and no other", async () => {
    const bench = await startBench();
    const documented = Object.entries(document.paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${nameless(path)}`),
    );
    const served = await routesOf(bench);
    expect(served.length).toBeGreaterThan(60);
    // This route only tells an outdated agent to upgrade.
    expect([...documented, "POST /v1/agent/poll"].sort()).toEqual(served.sort());
  });

  it("describes the server's actual responses", async () => {
    const { app, mesh, taskId } = await benchAtWork();
    const { uid } = (await mesh.cronJob("default", "report")).schedule;
    const validate = validator();
    const empty: string[] = [];
    for (const [path, { get }] of Object.entries(document.paths)) {
      if (get?.responses["200"]?.content?.["application/json"]?.schema === undefined) continue;
      const response = await app.inject({
        url: urlOf(path, { taskId, uid }),
        headers: { host: "127.0.0.1" },
      });
      const errors = validate(path, response.json());
      const { statusCode: status } = response;
      expect({ path, status, errors }).toEqual({ path, status: 200, errors: [] });
      if (/^(\[\]|{"items":\[\]}|{})$/.test(response.body)) empty.push(path);
    }
    // An empty list would show nothing.
    expect(empty).toEqual([]);
  });
});

/** An address at which the bench has something. */
function urlOf(path: string, { taskId, uid }: Readonly<Record<string, string>>): string {
  const names = { cronjobs: "report", schedules: "report", modules: "kometa", nodes: "a" };
  const kind = Object.entries(names).find(([part]) => path.includes(`/${part}/`));
  const parameters = {
    ns: "default",
    name: kind?.[1] ?? "once",
    run: taskId,
    id: "report-202610131201",
  };
  const named = path.replaceAll(
    /\{(\w+)\}/g,
    (_, name: keyof typeof parameters) => parameters[name] ?? "",
  );
  const span = "?from=2026-10-13T12:00Z&to=2026-10-13T13:00Z";
  if (path === "/api/strips") return `${named}${span}&uid=${uid}`;
  return path.endsWith("/backfill") ? `${named}${span}` : named;
}

/** Returns the schema errors of a path's response, including fields that the document lacks. */
function validator(): (path: string, body: unknown) => readonly unknown[] {
  const closed = JSON.parse(JSON.stringify(document), (_, value) =>
    value?.type === "object" && value.properties !== undefined
      ? { additionalProperties: false, ...value }
      : value,
  );
  const instant = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
  const ajv = new Ajv2020({ strict: false, formats: { "date-time": instant } });
  ajv.addSchema(closed, "api");
  return (path, body) => {
    const place = path.replaceAll("/", "~1").replaceAll("{", "%7B").replaceAll("}", "%7D");
    const $ref = `api#/paths/${place}/get/responses/200/content/application~1json/schema`;
    const validate = ajv.compile({ $ref });
    validate(body);
    return validate.errors ?? [];
  };
}

/** A server with one of everything, and with a Job that has failed. */
async function benchAtWork(): Promise<Bench & { readonly taskId: string }> {
  const bench = await withHost();
  const { mesh, host } = bench;
  await leaveClaim(bench, host, "once");
  await mesh.setSecret("default", "key", { value: "s" });
  await mesh.createJob("default", { kind: "Job", name: "once", image: IMAGE });
  await mesh.createCronJob("default", { ...minutely, concurrencyPolicy: "Skip" });
  await mesh.applyModule(kometa);
  await mesh.assignModule("kometa", "a");
  await bench.settle();
  const taskId = (await host.tasks())[0]?.taskId ?? "";
  await host.report(taskId, { status: "running" });
  await mesh.sendOutput({ node: "a", pieces: [{ of: taskId, number: 0, at: NOON, text: "a" }] });
  await host.report(taskId, { status: "failed", exitCode: 3, message: "no" }, "a");
  const missed = { outcome: "missed", firstAt: NOON, lastAt: NOON, count: 1 } as const;
  const record = { ...missed, countIsExact: true, reason: "hostDown" };
  const place = { module: "kometa", container: "sync", at: NOON } as const;
  await host.send({ kind: "run", id: "1", ...place, record });
  const step = { outcome: "failed", runId: "a.kometa.seed-1", finishedAt: NOON } as const;
  await host.send({ kind: "runOnce", id: "2", ...place, container: "seed", record: step });
  await advanceWith(bench, host, 3 * MINUTE);
  await host.tasks();
  return { ...bench, taskId };
}

const kometa = {
  kind: "Module",
  module: "kometa",
  version: 1,
  resources: [{ type: "directory", path: "/var/lib/mesh/kometa" }],
} as const;
