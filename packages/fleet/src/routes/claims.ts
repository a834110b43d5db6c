import type { Routes } from "../http/context.ts";
import { listQuery, noQuery, parseInput } from "../http/schemas.ts";
import { requireNode } from "../nodes/registry.ts";
import { deleteClaim, listClaims, readClaim } from "../resources/claims.ts";

interface OneClaim {
  Params: { ns: string; name: string };
}

/** Volume claims, by namespace and by node. */
export const claimRoutes: Routes = (app) => {
  const claims = "/v1/namespaces/:ns/claims";
  app.get<{ Params: { ns: string } }>(claims, async ({ fleet, params: { ns }, query }) => {
    return listClaims(fleet, { namespace: ns }, parseInput(listQuery, query));
  });

  app.get<OneClaim>(`${claims}/:name`, async ({ fleet, params: { ns, name }, query }) => {
    parseInput(noQuery, query);
    return readClaim(fleet, { namespace: ns, name });
  });

  app.delete<OneClaim>(`${claims}/:name`, async ({ fleet, params: { ns, name }, query }, reply) => {
    parseInput(noQuery, query);
    return reply.code(202).send(await deleteClaim(fleet, { namespace: ns, name }));
  });

  const ofNode = "/v1/nodes/:name/claims";
  app.get<{ Params: { name: string } }>(ofNode, async ({ fleet, params: { name }, query }) => {
    const page = parseInput(listQuery, query);
    await requireNode(fleet, name);
    return listClaims(fleet, { node: name }, page);
  });
};
