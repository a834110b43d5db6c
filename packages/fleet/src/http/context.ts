import type { FastifyInstance, FastifyReply } from "fastify";
import type { Fleet } from "../model/fleet.ts";

declare module "fastify" {
  interface FastifyRequest {
    /** On the operator's routes: the fleet, whose events name the caller of a change. */
    fleet: Fleet;
  }
}

/** What the routes work with. */
export interface HttpParts {
  readonly fleet: Fleet;
  readonly devMode: boolean;
  /** The zone data that occurrences are read from. */
  readonly zoneData: string;
}

/** Adds some routes to the server. */
export type Routes = (app: FastifyInstance, parts: HttpParts) => void;

/** Aborts when the client disconnects. */
export function signalOf(reply: FastifyReply): AbortSignal {
  const gone = new AbortController();
  reply.raw.once("close", () => gone.abort());
  return gone.signal;
}
