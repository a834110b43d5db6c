import { fleetRoutesOf } from "../../src/routes/dashboard.ts";
import type { Bench } from "./harness.ts";

export const nameless = (path: string): string => path.replaceAll(/\{\w+\}|:\w+/g, "{}");

/** Every registered route, those behind `/api/*` included, as `GET /v1/nodes/{}`. */
export async function routesOf({ app, fleet }: Bench): Promise<string[]> {
  await app.ready();
  const above: string[] = [];
  const ofServer = app
    .printRoutes({ commonPrefix: false })
    .split("\n")
    .flatMap((line) => {
      const [, indent = "", part = "", methods = ""] =
        /^(.*?)[├└]── (\S+) \((.*)\)/.exec(line) ?? [];
      const depth = indent.length / 4;
      const path = `${above[depth - 1] ?? ""}${part}`;
      above[depth] = path;
      return methods.split(", ").map((method) => `${method} ${nameless(path)}`);
    })
    .filter((route) => !/^HEAD|^ |\*/.test(route));
  const ofDashboard = [...fleet.scheduler.dashboard.routes, ...fleetRoutesOf(fleet)].map(
    ({ method, path }) => {
      const text = path.source.replaceAll("([^/]+)", "{}").replaceAll(/[\^$\\]/g, "");
      return `${method} /api/${text}`;
    },
  );
  return [...ofServer, ...ofDashboard];
}

/** Sends a request such as `GET /v1/nodes`. */
export function send(
  { app }: Bench,
  request: string,
  { token, body }: { token?: string; body?: object | undefined } = {},
) {
  const [method, url = ""] = request.split(" ");
  return app.inject({
    method: method as "GET",
    url,
    headers: { host: "127.0.0.1", ...(token && { authorization: `Bearer ${token}` }) },
    ...(body && { payload: body }),
  });
}
