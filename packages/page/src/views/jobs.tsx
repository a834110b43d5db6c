import type { About, JobRow } from "@mesh/views";
import { useState } from "preact/hooks";
import { useData, useNow } from "../api/connection.ts";
import { Ago, Fault, Status, to, workName } from "../components/kit.tsx";
import { moment } from "../times.ts";

// What happened, what did it print, why then?

const isOver = ({ status }: JobRow): boolean => /^(succeeded|failed|cancelled)$/.test(status);

/** What runs now, what waits for what? */
export function JobsView(_: {
  readonly params: URLSearchParams;
  readonly onParams: (next: URLSearchParams) => void;
  readonly about: About | undefined;
}) {
  const now = useNow();
  const { value: jobs, error } = useData<readonly JobRow[]>("jobs?limit=200");
  const running = jobs?.filter((job) => job.status === "running") ?? [];
  const waiting = jobs?.filter((job) => job.status === "pending") ?? [];
  const ended = jobs?.filter(isOver) ?? [];
  return (
    <>
      <Fault error={error} />
      <List name="Running" jobs={running} none="No running Jobs." now={now} />
      <List name="Waiting" jobs={waiting} none="No waiting Jobs." now={now} />
      <List name="Finished" jobs={ended} none="No finished Jobs." now={now} />
    </>
  );
}

/** What ended long ago is looked for by its schedule. */
const SHOWN = 20;

function List(props: {
  readonly name: string;
  readonly jobs: readonly JobRow[];
  readonly none: string;
  readonly now: number;
}) {
  const { name, jobs, none, now } = props;
  const [isWhole, setWhole] = useState(false);
  return (
    <section>
      <h2>
        {name} {jobs.length === 0 ? "" : `(${jobs.length})`}
      </h2>
      {jobs.length === 0 ? (
        <p class="card quiet">{none}</p>
      ) : (
        <ul class="card jobs">
          {(isWhole ? jobs : jobs.slice(0, SHOWN)).map((job) => (
            <li key={`${job.namespace}/${job.id}`}>
              <a href={to.job(job.namespace, job.id)}>{job.id}</a>
              <Status of={job.status} />
              <span class="quiet">{jobText(job, now)}</span>
              <Ago at={job.endedAt ?? job.startedAt ?? job.createdAt} />
            </li>
          ))}
        </ul>
      )}
      {isWhole || jobs.length <= SHOWN ? null : (
        <button type="button" class="plain" onClick={() => setWhole(true)}>
          Show {jobs.length} Jobs
        </button>
      )}
    </section>
  );
}

function jobText({ work, attempts, message, startAt, status }: JobRow, now: number): string {
  const tries = attempts > 1 ? `${attempts} attempts` : undefined;
  const later =
    status === "pending" && startAt !== undefined && Date.parse(startAt) > now
      ? `not before ${moment(Date.parse(startAt), now)}`
      : undefined;
  return [workName(work), tries, later, message?.split("\n")[0]].filter(Boolean).join(" · ");
}
