import type { Attention } from "@mesh/views";
import { type ScheduleCalls, scheduleCalls } from "../api/schedules.ts";
import { attentionOf } from "../dashboard/attention.ts";
import { liveStreams, pageFile } from "../dashboard/handler.ts";
import type { ApiRequest } from "../dashboard/messages.ts";
import { LIST_ROUTES } from "../dashboard/queue-routes.ts";
import {
  type ApiParts,
  handleApi,
  type Permission,
  ROUTES,
  type Route,
} from "../dashboard/routes.ts";
import type { Naming } from "../inspect/job-page.ts";
import type { Runtime } from "../runtime/context.ts";

/** Serves the dashboard and its API. */
export interface DashboardOperations {
  /** The built-in routes below `/api/`. */
  readonly routes: readonly Pick<DashboardRoute, "method" | "path">[];
  /** Returns the methods behind those routes, for the server to wrap. */
  calls(): ScheduleCalls;
  /** Returns a static file of the dashboard. */
  asset(path: string): Promise<Response | undefined>;
  /** Handles a request below `/api/`. */
  respond(
    options: DashboardOptions,
    request: ApiRequest,
    permission: Permission,
  ): Promise<Response>;
  /** Returns a source of server-sent event streams for `/api/live`. */
  liveStreams(): { open(): Promise<Response>; close(): void };
  /** Lists failed and missed runs. The result is cached briefly, unless `isFresh` is set. */
  attention(naming: Naming, options: { readonly isFresh: boolean }): Promise<readonly Attention[]>;
}

/** What a server adds to the dashboard's API. */
export interface DashboardOptions extends Omit<ApiParts, "ready" | "more"> {
  readonly routes: readonly DashboardRoute[];
}

/** A route of the server's own below `/api/`. */
export interface DashboardRoute extends Omit<Route, "answer"> {
  /** Receives the first capture group of `path` and the query, and returns the JSON body. */
  readonly handle: (name: string, query?: Readonly<Record<string, string>>) => Promise<unknown>;
}

export function dashboardOperations(runtime: Runtime): DashboardOperations {
  const ready = async (): Promise<Runtime> => runtime;
  return {
    routes: [...ROUTES, ...LIST_ROUTES],
    calls: () => scheduleCalls(ready),
    asset: pageFile,
    respond({ routes, ...options }, request, permission) {
      const more = routes.map(
        ({ handle, ...route }): Route => ({
          ...route,
          answer: (_, name, query) => handle(name, query),
        }),
      );
      return handleApi({ ...options, ready, more: [...LIST_ROUTES, ...more] }, request, permission);
    },
    liveStreams: () => liveStreams(ready),
    // The cache is keyed by the runtime's identity.
    attention: (naming, { isFresh }) => attentionOf(isFresh ? { ...runtime } : runtime, naming),
  };
}
