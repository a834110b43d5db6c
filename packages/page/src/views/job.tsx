import { type About, type Attempt, formatDuration, type JobPage, type JobRow } from "@mesh/views";
import { cancel, runAgain } from "../api/actions.ts";
import { useData, useNow } from "../api/connection.ts";
import { ActionButton, Fault, readable, Status, Time, to, workName } from "../components/kit.tsx";
import { clock, day, seconds } from "../times.ts";

// What happened, what did it print, why then?

const isOver = ({ status }: JobRow): boolean => /^(succeeded|failed|cancelled)$/.test(status);

export function JobView({
  namespace,
  id,
  about,
}: {
  readonly namespace: string;
  readonly id: string;
  readonly about: About | undefined;
}) {
  const now = useNow();
  const path = `jobs/${encodeURIComponent(id)}?${new URLSearchParams({ namespace })}`;
  const { value: job, error } = useData<JobPage>(path);
  if (job === undefined) {
    return error === undefined ? <p class="card quiet">Loading…</p> : <Fault error={error} />;
  }
  const { schedule, occurrenceAt, work, list } = job;
  const due = occurrenceAt === undefined ? undefined : Date.parse(occurrenceAt);
  const title = due === undefined ? id : `${clock(due)}, ${day(due, now)}`;
  const last = list.at(-1);
  const again = { namespace, jobId: id, ...(occurrenceAt ? { at: occurrenceAt } : {}) };
  return (
    <>
      <nav aria-label="Breadcrumb">
        {schedule === undefined ? (
          <a href={to.jobs}>Jobs</a>
        ) : (
          <a href={to.schedule(namespace, schedule)}>{schedule}</a>
        )}{" "}
        /
      </nav>
      <header class="row">
        <h1>{title}</h1>
        <Status of={job.status} />
        <div class="row push">
          {isOver(job) ? null : (
            <ActionButton kind="danger" action={cancel(job)}>
              Cancel
            </ActionButton>
          )}
          <ActionButton kind={job.status === "failed" ? "main" : ""} action={runAgain(again)} />
        </div>
      </header>
      <p class="quiet">
        <span title={work}>{workName(work)}</span> · <code>{id}</code> · created{" "}
        <Time at={job.createdAt} />
      </p>
      <Attempts list={list} now={now} hasNodes={about?.parts.includes("nodes") ?? false} />
      {last?.message === undefined ? null : (
        <>
          <h2>Last message</h2>
          <pre class="card terminal">{last.message}</pre>
        </>
      )}
      {about?.parts.includes("output") && last !== undefined ? <Output of={last} /> : null}
      <h2>Why</h2>
      <ol class="card why">
        {job.why.map((fact) => (
          <li key={fact} title={fact}>
            {readable(fact, now)}
          </li>
        ))}
      </ol>
      {job.input === undefined ? null : <Given input={job.input} />}
    </>
  );
}

const Given = ({ input }: { readonly input: unknown }) => (
  <details>
    <summary>Input</summary>
    <pre class="card">{JSON.stringify(input, null, 2)}</pre>
  </details>
);

/** Each attempt on the same line of time, with the waits between them. */
function Attempts(props: {
  readonly list: readonly Attempt[];
  readonly now: number;
  /** Elsewhere a process has no name that says anything. */
  readonly hasNodes: boolean;
}) {
  const { list, now, hasNodes } = props;
  const begun = list.filter(({ startedAt }) => startedAt !== undefined);
  if (begun.length === 0) return <p class="card quiet">Not started yet.</p>;
  const times = begun.map(({ startedAt = "", endedAt }) => ({
    from: Date.parse(startedAt),
    to: endedAt === undefined ? now : Date.parse(endedAt),
  }));
  const from = Math.min(...times.map((one) => one.from));
  const whole = Math.max(1, ...times.map((one) => one.to - from));
  return (
    <>
      <h2>{begun.length === 1 ? "One attempt" : `${begun.length} attempts`}</h2>
      <div class="card attempts">
        {begun.map((attempt, i) => {
          const { from: start, to: end } = times[i] as (typeof times)[number];
          const left = `${(100 * (start - from)) / whole}%`;
          const width = `${(100 * (end - start)) / whole}%`;
          return (
            <div key={attempt.id}>
              <span class="numbers">{list.indexOf(attempt) + 1}</span>
              <span class="bar">
                <i class={attempt.endedAt ? kindOf(attempt) : "running"} style={{ left, width }} />
              </span>
              <span class="numbers" title={attempt.message}>
                {said(attempt, end - start)}
                {hasNodes && attempt.node !== undefined ? ` on ${attempt.node}` : ""}
              </span>
            </div>
          );
        })}
      </div>
    </>
  );
}

const kindOf = ({ exitCode, status }: Attempt): string =>
  status === "stopped" && (exitCode ?? 0) === 0 ? "succeeded" : "failed";

function said(attempt: Attempt, ms: number): string {
  const { exitCode, endedAt } = attempt;
  if (endedAt === undefined) return `running for ${formatDuration(ms)}`;
  if (attempt.failure !== undefined)
    return `failed after ${formatDuration(ms)}: ${attempt.failure}`;
  const how = exitCode ? `exit ${exitCode}` : kindOf(attempt);
  return `${how} after ${formatDuration(ms)}`;
}

interface Piece {
  readonly number: number;
  readonly at: number;
  readonly text: string;
  readonly cut?: number | undefined;
}

/** What the work printed is text, whatever it looks like. */
function Output({ of }: { readonly of: Attempt }) {
  const { value: pieces, error } = useData<readonly Piece[]>(`output/${encodeURIComponent(of.id)}`);
  return (
    <>
      <h2>Output</h2>
      <Fault error={error} />
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, also without a mouse */}
      <pre class="card terminal" tabIndex={0}>
        {pieces?.length === 0 ? "nothing" : null}
        {pieces?.map(({ number, at, text, cut }) => (
          <span key={number}>
            {cut === undefined ? null : (
              <em>
                … {cut} characters omitted …{"\n"}
              </em>
            )}
            <time title={seconds(at)}>{text}</time>
          </span>
        ))}
      </pre>
    </>
  );
}
