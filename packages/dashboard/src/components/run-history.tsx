import { isTimeZone } from "@mesh/cron";
import { formatDuration, type RunRow, type ScheduleRow, summarizeError } from "@mesh/views";
import { useState } from "preact/hooks";
import { retry, runAgain } from "../api/job-actions.ts";
import { to } from "../api/links.ts";
import { describedZone, needsSeconds } from "../format/schedule-timing.ts";
import { clock, lateness, occurrenceTime } from "../format/times.ts";
import { stateOf } from "../format/words.ts";
import { ActionButton, Status } from "./kit.tsx";

/** Of a schedule that runs each minute, nobody wants to read a hundred lines at once. */
const SHOWN = 12;

interface Context {
  readonly spec: ScheduleRow["spec"];
  readonly now: number;
  readonly hasQueue: boolean;
}

/** The latest occurrences of a schedule, and what became of each. */
export function RunHistory({ runs, ...context }: Context & { readonly runs: readonly RunRow[] }) {
  const [isWhole, setWhole] = useState(false);
  if (runs.length === 0) return <p class="card quiet">Nothing yet.</p>;
  const longest = Math.max(1, ...runs.map(took));
  return (
    <div class="scroll card runs">
      <table>
        <thead>
          <tr>
            {["due", "outcome", "start", "took", "why", "action"].map((name) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {(isWhole ? runs : runs.slice(0, SHOWN)).map((run) => (
            <Run key={`${run.origin}${run.lastAt}`} {...context} run={run} longest={longest} />
          ))}
        </tbody>
      </table>
      {isWhole || runs.length <= SHOWN ? null : (
        <button type="button" class="plain" onClick={() => setWhole(true)}>
          Show {runs.length} occurrences
        </button>
      )}
    </div>
  );
}

const took = ({ startedAt, endedAt }: RunRow): number =>
  startedAt && endedAt ? Date.parse(endedAt) - Date.parse(startedAt) : 0;

function Run(props: Context & { readonly run: RunRow; readonly longest: number }) {
  const { run, spec, longest, now, hasQueue } = props;
  const { jobId, namespace, lastAt, outcome, count } = run;
  const at = Date.parse(lastAt);
  const zone = describedZone(spec);
  const isElsewhere = zone !== undefined && isTimeZone(zone) && clock(at, zone) !== clock(at);
  const state = stateOf(run.status ?? (outcome === "create" ? "pending" : outcome), run);
  const status = <Status of={state} />;
  return (
    <tr>
      <td>
        {count > 1 ? `${count} up to ` : ""}
        <time dateTime={lastAt} title={lastAt} class="numbers">
          {occurrenceTime(at, now, needsSeconds(spec))}
          {isElsewhere ? ` (${clock(at, zone)} in ${zone})` : ""}
        </time>
      </td>
      <td>{jobId === undefined ? status : <a href={to.job(namespace, jobId)}>{status}</a>}</td>
      <td class="numbers">{lateness(run, spec.spreadSeconds)}</td>
      <td class="numbers">
        {took(run) === 0 ? null : (
          <>
            <span class="took">{formatDuration(took(run))}</span>
            <i class="length" style={{ width: `${(70 * took(run)) / longest}px` }} />
          </>
        )}
      </td>
      <td class="why">{whyOf(run)}</td>
      <td>
        <RunAction run={run} hasQueue={hasQueue} />
      </td>
    </tr>
  );
}

function RunAction({ run, hasQueue }: { readonly run: RunRow; readonly hasQueue: boolean }) {
  const { namespace, jobId, status = "pending", attempts } = run;
  if (jobId === undefined || status === "pending" || status === "running") return null;
  // The ledger outlives a Job, whose attempts are then unknown and which cannot be retried.
  if (hasQueue && status === "failed" && attempts !== undefined) {
    return <ActionButton kind="plain" action={retry({ namespace, id: jobId })} />;
  }
  return (
    <ActionButton kind="plain" action={runAgain({ ...run, at: run.lastAt }, hasQueue)}>
      Run again
    </ActionButton>
  );
}

function whyOf(run: RunRow): string {
  const { message, outcome, why, origin, attempts = 0 } = run;
  if (message !== undefined) return summarizeError(message);
  if (outcome !== "create") return why;
  const how = { trigger: "triggered", rerun: "rerun", backfill: "backfilled" }[
    origin.split(":")[0] as string
  ];
  return [how, attempts > 1 ? `${attempts} attempts` : undefined].filter(Boolean).join(", ");
}
