import type { Dependents, JobRow } from "@mesh/views";
import { countOfDependents } from "../format/words.ts";
import { JobAnchor } from "./kit.tsx";

const SHOWN = 3;

/** A line that links a Job to the failed Job that it waits for, if there is one. */
export function FailedDependency({ job }: { readonly job: JobRow }) {
  const { namespace, failedDependency: id } = job;
  if (id === undefined) return null;
  return (
    <p class="relation">
      <span class="bad">Blocked by the failed Job</span> <JobAnchor namespace={namespace} id={id} />
    </p>
  );
}

/** A line that links failed Jobs to the first of those that wait for them, if there are any. */
export function WaitingJobs(props: {
  readonly namespace: string;
  readonly dependents: Dependents | undefined;
}) {
  const { namespace, dependents } = props;
  if (dependents === undefined) return null;
  return (
    <p class="relation">
      Blocks {countOfDependents(dependents)}:{" "}
      {dependents.ids.slice(0, SHOWN).map((id, index) => (
        <span key={id}>
          {index > 0 && ", "}
          <JobAnchor namespace={namespace} id={id} />
        </span>
      ))}
      {dependents.count > SHOWN && " and others"}
    </p>
  );
}
