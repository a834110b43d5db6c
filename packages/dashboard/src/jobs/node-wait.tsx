import type { JobRow } from "@mesh/views";
import { to } from "../api/links.ts";
import { ExactTime } from "../components/kit.tsx";

/** Why a fleet's Job is queued, or that its node is lost. */
export function NodeWait({ job }: { readonly job: JobRow }) {
  const { unplaced, lostNode, leaseExpiredAt } = job;
  if ((unplaced ?? lostNode) === undefined) return null;
  return (
    <section aria-label="Why it waits">
      <h2>Why it waits</h2>
      <p class="card job-wait">
        {leaseExpiredAt === undefined ? (
          `No node can take it (${unplaced}).`
        ) : (
          <>
            Its node {lostNode} sends no heartbeat: the lease expired at{" "}
            <ExactTime at={leaseExpiredAt} />. Its container may still be running there.
          </>
        )}{" "}
        <a href={to.nodes}>View nodes</a>
      </p>
    </section>
  );
}
