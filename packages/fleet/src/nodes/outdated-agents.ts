import { Refusal } from "../errors/api-error.ts";

/** The oldest protocol version that the server speaks, which is that of release 0.6.0. */
const OLDEST_PROTOCOL = 8;

const CAUSE = "the agent is older than 0.6.0";

/** Why the node of an outdated agent is unhealthy. */
export const OUTDATED_REASON = `${CAUSE}, so the server refuses it; upgrade the agent`;

export const isOutdated = (protocol: number): boolean => protocol < OLDEST_PROTOCOL;

/**
 * The refusal of an outdated agent: 409 for its registration, and 404 for any other request.
 * After a 404 every agent keeps its reports and output, and registers again. That also admits a
 * current agent whose node has an outdated protocol version in a restored database.
 */
export function outdatedAgent(status: 404 | 409): Refusal {
  // The earliest agents log only the message, so it includes the fix.
  const message = `${CAUSE}, which this server does not support; upgrade the agent`;
  const help = "install the server's release, and restart the agent with the same data directory";
  return new Refusal(status, { code: "agent.outdated", message, help });
}
