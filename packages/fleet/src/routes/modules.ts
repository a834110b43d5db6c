import type { HealthView } from "@mesh/protocol";
import { admit, checkPathName } from "../admission/manifests.ts";
import { backUp } from "../db/backup.ts";
import { keyNumber, pager } from "../db/paging.ts";
import { serverEvent } from "../events/feed.ts";
import { actingAs } from "../http/actor.ts";
import { actorOf, isReadOnly } from "../http/auth.ts";
import type { Routes } from "../http/context.ts";
import { signalOf } from "../http/context.ts";
import {
  applyModuleQuery,
  cancelRunBody,
  eventsQuery,
  listQuery,
  noBody,
  noQuery,
  parseInput,
  secretBody,
  secretName,
  secretQuery,
} from "../http/schemas.ts";
import { serverVersion } from "../model/version.ts";
import { cancelRun } from "../nodes/cancel-run.ts";
import {
  applyModule,
  assignModule,
  deleteModule,
  readModule,
  readModules,
} from "../nodes/modules.ts";
import {
  hidePrivateFiles,
  refuseHiddenFiles,
  withoutPrivateFiles,
} from "../nodes/private-files.ts";
import { readSteps } from "../nodes/steps.ts";
import { METRICS_TYPE } from "../observability/metrics.ts";
import { createNamespace, readNamespaces } from "../resources/namespaces.ts";
import { deleteSecret, listSecrets, writeSecret } from "../resources/secrets.ts";

interface InNamespace {
  Params: { ns: string };
}
interface OneSecret {
  Params: { ns: string; name: string };
}
interface OneName {
  Params: { name: string };
}
interface OnNode {
  Params: { name: string; node: string };
}

/** Modules, and which nodes have them. */
export const moduleRoutes: Routes = (app) => {
  const one = "/v1/modules/:name";
  const config = { allowsPreview: true };
  app.put<OneName>(one, { config }, async ({ fleet, caller, params: { name }, query, body }) => {
    const { dryRun, preview, ...ownership } = parseInput(applyModuleQuery, query);
    const admitted = admit("Module", body);
    checkPathName(name, admitted.manifest.module, "/module");
    if (preview !== "true") refuseHiddenFiles(admitted.manifest);
    const storesNothing = dryRun === "true" || preview === "true";
    const answer = await applyModule(fleet, admitted, { ...ownership, dryRun: storesNothing });
    if (answer.before === undefined || !isReadOnly(caller)) return answer;
    return { ...answer, before: hidePrivateFiles(answer.before, admitted.manifest) };
  });

  app.get("/v1/modules", async ({ fleet, caller, query }) => {
    const page = await readModules(fleet, parseInput(listQuery, query));
    return isReadOnly(caller) ? { ...page, items: page.items.map(withoutPrivateFiles) } : page;
  });

  app.get<OneName>(one, async ({ fleet, caller, params: { name }, query }) => {
    parseInput(noQuery, query);
    const view = await readModule(fleet, name);
    return isReadOnly(caller) ? withoutPrivateFiles(view) : view;
  });

  app.get<OneName>("/v1/modules/:name/steps", async ({ fleet, params: { name }, query }) => {
    return readSteps(fleet, name, parseInput(listQuery, query));
  });

  app.post<OneName>("/v1/modules/:name/cancel", async ({ fleet, params, query, body }) => {
    parseInput(noQuery, query);
    return cancelRun(fleet, params.name, parseInput(cancelRunBody, body));
  });

  app.delete<OneName>("/v1/modules/:name", async ({ fleet, params: { name }, query }, reply) => {
    parseInput(noQuery, query);
    await deleteModule(fleet, name);
    return reply.code(202).send();
  });

  const assigned = "/v1/modules/:name/nodes/:node";
  app.put<OnNode>(assigned, async ({ fleet, params: { name, node }, query, body }) => {
    parseInput(noQuery, query);
    parseInput(noBody, body);
    return assignModule(fleet, name, { node, isWanted: true });
  });

  app.delete<OnNode>(assigned, async ({ fleet, params: { name, node }, query }) => {
    parseInput(noQuery, query);
    return assignModule(fleet, name, { node, isWanted: false });
  });
};

const EVENTS = pager("events", keyNumber);

/** Health, metrics, backups and events. */
export const recordRoutes: Routes = (app, { devMode, zoneData }) => {
  app.get("/v1/health", async ({ fleet, query }, reply): Promise<HealthView> => {
    parseInput(noQuery, query);
    const facts = await fleet.health.read();
    if (facts.status === "failing") reply.code(503);
    return { ...facts, version: serverVersion, zoneData, devMode };
  });

  app.get("/metrics", async ({ fleet, query }, reply) => {
    parseInput(noQuery, query);
    reply.type(METRICS_TYPE);
    return fleet.metrics.read(fleet, { version: serverVersion, zoneData });
  });

  app.get(
    "/v1/backup",
    { config: { revealsSecrets: true } },
    async ({ fleet, caller, query }, reply) => {
      parseInput(noQuery, query);
      const { bytes, content } = await backUp(fleet.database);
      actingAs(fleet, actorOf(caller)).feed.emit(serverEvent("backup.created", "Backup created"));
      return reply.type("application/vnd.sqlite3").header("content-length", bytes).send(content);
    },
  );

  app.get("/v1/events", async ({ fleet, query }, reply) => {
    const options = parseInput(eventsQuery, query);
    const after = Math.max(options.after, EVENTS.after(options) ?? 0);
    const events = await fleet.waits.until({
      topic: "events",
      seconds: options.waitSeconds,
      async read() {
        const found = await fleet.feed.read({ after, limit: options.limit + 1 });
        return found.length === 0 ? undefined : found;
      },
      signal: signalOf(reply),
    });
    return EVENTS.page(events ?? [], options, ({ id }) => id);
  });
};

/** Namespaces and their secrets. */
export const namespaceRoutes: Routes = (app) => {
  app.get("/v1/namespaces", async ({ fleet, query }) => {
    return readNamespaces(fleet, parseInput(listQuery, query));
  });

  app.put<InNamespace>(
    "/v1/namespaces/:ns",
    async ({ fleet, params: { ns: name }, query, body }) => {
      parseInput(noQuery, query);
      parseInput(noBody, body);
      await createNamespace(fleet, name);
      return { name };
    },
  );

  app.get<InNamespace>("/v1/namespaces/:ns/secrets", async ({ fleet, params: { ns }, query }) => {
    return listSecrets(fleet, ns, parseInput(listQuery, query));
  });

  const secret = "/v1/namespaces/:ns/secrets/:name";
  app.put<OneSecret>(secret, async ({ fleet, params: { ns, name: given }, query, body }) => {
    parseInput(noQuery, query);
    const name = parseInput(secretName, given);
    const { values, keepOthers } = parseInput(secretBody, body);
    await writeSecret(fleet, ns, { name, values, keepOthers });
    return { name, keys: Object.keys(values).sort() };
  });

  app.delete<OneSecret>(secret, async ({ fleet, params: { ns, name }, query }, reply) => {
    const { key } = parseInput(secretQuery, query);
    await deleteSecret(fleet, ns, { name, keys: key?.split(",") });
    return reply.code(202).send();
  });
};
