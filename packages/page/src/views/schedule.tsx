import { isTimeZone } from "@mesh/cron";
import { formatDuration, type RunRow, type ScheduleRow, type Strips } from "@mesh/views";
import { useState } from "preact/hooks";
import { remove, resume, runAgain, runNow, suspend } from "../api/actions.ts";
import { useData, useNow } from "../api/connection.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import { timingOf, useSchedules } from "../api/schedules.ts";
import { ActionButton, Fault, Status, Time, to } from "../components/kit.tsx";
import { Ticks } from "../components/schedule-table.tsx";
import { type Drawn, Strip } from "../components/timeline.tsx";
import { clock, DAY, fromNow, lateness, MINUTE, seconds, shortDay, viewerZone } from "../times.ts";

// Can I trust this schedule?

/** What happens to an occurrence that comes due while a run is active. */
const POLICIES: Readonly<Record<string, string>> = {
  Allow: "Runs may overlap.",
  Forbid: "While a run is active, the next ones wait, and then start together.",
  Replace: "A new run replaces one that is active.",
  Skip: "While a run is active, new occurrences are skipped.",
  Queue: "Runs are queued and start one at a time.",
  Supersede: "A new run stops one that is active, and waits until it has stopped.",
};

const MISSED: Readonly<Record<string, string>> = {
  All: "All missed occurrences run after an outage.",
  Latest: "Only the latest missed occurrence runs after an outage.",
  None: "Missed occurrences are skipped after an outage.",
};

export function ScheduleView({ namespace, name }: { readonly namespace: string; name: string }) {
  const now = useNow();
  const { all, error } = useSchedules();
  const row = all?.find((one) => one.namespace === namespace && idOf(one) === name);
  if (row === undefined) {
    return (
      <>
        <Fault error={error} />
        <p class="card quiet">{all === undefined ? "Loading…" : `There is no schedule ${name}.`}</p>
      </>
    );
  }
  return <Known row={row} now={now} />;
}

function Known({ row, now }: { readonly row: ScheduleRow; readonly now: number }) {
  const { namespace, spec, problem } = row;
  const { timezone = "UTC", suspended, concurrencyPolicy = "Allow", missed = "All" } = spec;
  const query = new URLSearchParams({ namespace, schedule: idOf(row), limit: "100" });
  const { value: runs, error } = useData<readonly RunRow[]>(`runs?${query}`);
  const { value: why } = useData<{ why: string }>(
    `schedules/${idOf(row)}/why?${new URLSearchParams({ namespace })}`,
  );
  const { words } = timingOf(row, now);
  return (
    <>
      <nav aria-label="Breadcrumb">
        <a href={to.schedules}>Schedules</a> /
      </nav>
      <header class="row">
        <h1>{labelOf(row)}</h1>
        {suspended ? <span class="pill">paused</span> : null}
        <div class="row push">
          <ActionButton kind="main" action={runNow(row)} />
          <ActionButton action={suspended ? resume([row]) : suspend([row])}>
            {suspended ? "Resume" : "Pause"}
          </ActionButton>
          <ActionButton kind="danger" action={remove(row)}>
            Delete
          </ActionButton>
        </div>
      </header>
      <p>
        {words}, in {timezone.replaceAll("_", " ")}. {POLICIES[concurrencyPolicy]} {MISSED[missed]}
      </p>
      {spec.schedule === "" ? null : (
        <p class="quiet">
          <code>{spec.schedule}</code> ·{" "}
          <a href={to.try(spec.schedule, timezone, spec.dst)}>try it</a>
        </p>
      )}
      {problem === undefined ? null : <Fault error={new Error(problem)} />}
      <Fault error={error} />
      <Fortnight row={row} now={now} />
      <h2>History</h2>
      <Runs runs={runs ?? []} spec={spec} />
      <Coming row={row} now={now} />
      {why === undefined ? null : (
        <details>
          <summary>Current scheduling decision</summary>
          <pre class="card">{why.why}</pre>
        </details>
      )}
    </>
  );
}

/** Up to two weeks, a day a line: the same time of day stands below itself. */
function Fortnight({ row, now }: { readonly row: ScheduleRow; readonly now: number }) {
  const midnight = new Date(now).setHours(0, 0, 0, 0);
  const age = Math.ceil((midnight - Date.parse(row.createdAt)) / DAY);
  const days = Array.from({ length: Math.min(14, Math.max(1, age + 1)) }, (_, back) => {
    const from = new Date(midnight);
    from.setDate(from.getDate() - back);
    const to = new Date(from);
    to.setDate(to.getDate() + 1);
    return { from: from.getTime(), to: to.getTime() };
  });
  const [first, last] = [days.at(-1)?.from ?? 0, days[0]?.to ?? 0];
  const query = new URLSearchParams({
    uid: row.uid,
    from: new Date(first).toISOString(),
    to: new Date(last).toISOString(),
    steps: "1000",
  });
  const { value: strips } = useData<Strips>(`strips?${query}`);
  const marks = strips?.[row.uid] ?? [];
  const soon = timingOf(row, now).soon(last - 1);
  const { namespace } = row;
  return (
    <section>
      <h2>{days.length === 1 ? "Today" : `The last ${days.length} days`}</h2>
      <div class="card days">
        <div class="axis">
          <span />
          <Ticks span={days[0] ?? { from: 0, to: 1 }} />
        </div>
        {days.map((span) => {
          const isIn = ({ firstAt, lastAt }: Drawn): boolean =>
            lastAt >= span.from && firstAt < span.to;
          const label = shortDay(span.from + DAY / 2);
          return (
            <div class="day" key={span.from}>
              <span class="quiet">{label}</span>
              <Strip
                span={span}
                now={now}
                namespace={namespace}
                label={label}
                marks={[...marks, ...soon].filter(isIn)}
              />
            </div>
          );
        })}
      </div>
    </section>
  );
}

/** The next occurrences, with the first after a change of clock if one is near. */
function Coming({ row, now }: { readonly row: ScheduleRow; readonly now: number }) {
  const { timezone = "UTC", suspended } = row.spec;
  if (suspended) return null;
  const next = timingOf(row, now)
    .soon(now + 400 * DAY, 10)
    .map(({ firstAt }) => firstAt);
  const isElsewhere = timezone !== viewerZone && isTimeZone(timezone);
  return (
    <section>
      <h2>Upcoming runs</h2>
      <ol class="card coming">
        {next.map((at) => (
          <li key={at}>
            <span class="numbers">
              {shortDay(at)}, {at % MINUTE === 0 ? clock(at) : seconds(at)}
            </span>{" "}
            <span class="quiet numbers">
              {isElsewhere ? `(${clock(at, timezone)} in ${timezone}) ` : ""}
              {fromNow(at, now)}
            </span>
          </li>
        ))}
        {next.length === 0 ? <li>Nothing within the next year.</li> : null}
      </ol>
    </section>
  );
}

/** Of a schedule that runs each minute, nobody wants to read a hundred lines at once. */
const SHOWN = 12;

type Spec = ScheduleRow["spec"];

function Runs({ runs, spec }: { readonly runs: readonly RunRow[]; readonly spec: Spec }) {
  const [isWhole, setWhole] = useState(false);
  if (runs.length === 0) return <p class="card quiet">Nothing yet.</p>;
  const longest = Math.max(1, ...runs.map(took));
  return (
    <div class="scroll card runs">
      <table>
        <thead>
          <tr>
            {["due", "outcome", "start", "took", "why", "again"].map((name) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {(isWhole ? runs : runs.slice(0, SHOWN)).map((run) => (
            <Run key={`${run.origin}${run.lastAt}`} run={run} spec={spec} longest={longest} />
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

function Run(props: { readonly run: RunRow; readonly spec: Spec; readonly longest: number }) {
  const { run, spec, longest } = props;
  const { jobId, namespace, lastAt, outcome, count } = run;
  const status = <Status of={run.status ?? (outcome === "create" ? "pending" : outcome)} />;
  return (
    <tr>
      <td>
        {count > 1 ? `${count} up to ` : ""}
        <Time at={lastAt} zone={spec.timezone ?? "UTC"} />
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
        {jobId === undefined ? null : (
          <ActionButton kind="plain" action={runAgain({ ...run, at: lastAt })}>
            Run again
          </ActionButton>
        )}
      </td>
    </tr>
  );
}

function whyOf(run: RunRow): string {
  const { message, outcome, why, origin, attempts = 0 } = run;
  if (message !== undefined) return message.split("\n")[0] ?? "";
  if (outcome !== "create") return why;
  const how = { trigger: "triggered", rerun: "rerun", backfill: "backfilled" }[
    origin.split(":")[0] as string
  ];
  return [how, attempts > 1 ? `${attempts} attempts` : undefined].filter(Boolean).join(", ");
}
