import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { toExpress } from "@mesh/scheduler";
import { cannot } from "../errors/command-error.ts";

export interface LoopbackServer {
  readonly url: string;
  /** Stops listening and drops all connections. */
  readonly close: () => void;
}

/** Any port matches, because an SSH tunnel may forward another one. */
const LOOPBACK_HOST = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d{1,5})?$/i;

/** Serves `handler` on 127.0.0.1, except to other sites that are open in the user's browser. */
export async function serveOnLoopback(
  handler: (request: Request) => Promise<Response>,
  port: number,
): Promise<LoopbackServer> {
  const server = createServer(toExpress(async (request) => refusal(request) ?? handler(request)));
  await once(server.listen(port, "127.0.0.1"), "listening").catch((error) => {
    const help = "choose another --port, or --port 0 for any free one";
    throw error.code === "EADDRINUSE"
      ? cannot("listen.in-use", `port ${port} is in use by another program`, help)
      : cannot("listen.refused", `cannot listen on port ${port}: ${error.message}`, help);
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    close: () => server.close().closeAllConnections(),
  };
}

function refusal({ headers, method, url }: Request): Response | undefined {
  const host = headers.get("host") ?? "";
  // With DNS rebinding, another site's name resolves to loopback.
  if (!LOOPBACK_HOST.test(host)) return forbidden("open the dashboard at 127.0.0.1 or localhost");
  // Other sites may link to the document, which holds no data and cannot be framed.
  if (method === "GET" && new URL(url).pathname === "/") return undefined;
  const origin = headers.get("origin")?.replace(/^https?:\/\//, "") ?? host;
  const isForeign = origin !== host || headers.get("sec-fetch-site")?.endsWith("-site");
  return isForeign ? forbidden("cross-origin requests are not allowed") : undefined;
}

function forbidden(message: string): Response {
  return Response.json({ error: { code: "forbidden", message } }, { status: 403 });
}
