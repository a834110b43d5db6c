import { isTimeZone } from "@mesh/cron";
import type { RunRow, ScheduleRow, Strips } from "@mesh/views";
import { useRef } from "preact/hooks";
import { useNow } from "../api/connection.ts";
import { useData } from "../api/data.ts";
import { to } from "../api/links.ts";
import { remove, resume, runNow, suspend } from "../api/schedule-actions.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import { useSchedules } from "../api/schedules.ts";
import { IF_WORKER_RUNS, useHasNoWorker } from "../api/workers.ts";
import { ActionButton, ErrorMessage } from "../components/kit.tsx";
import { RunHistory } from "../components/run-history.tsx";
import { Ticks } from "../components/ticks.tsx";
import { Strip } from "../components/timeline.tsx";
import {
  type Drawn,
  describedZone,
  lastHour,
  needsSeconds,
  type Span,
  TIMELINE_STEPS,
  timingOf,
} from "../format/schedule-timing.ts";
import { clock, DAY, dateTime, fromNow, seconds, shortDay, viewerZone } from "../format/times.ts";

// Can I trust this schedule?

/** What happens to an occurrence that comes due while a run is active. */
const POLICIES: Readonly<Record<string, string>> = {
  Allow: "Runs may overlap.",
  Forbid: "While a run is active, the next ones wait, and then start one at a time.",
  Replace: "A new run deletes one that is active, and waits until it has stopped.",
  Skip: "While a run is active, new occurrences are skipped.",
  Queue: "Runs are queued and start one at a time.",
  Supersede: "A new run stops one that is active, and waits until it has stopped.",
};

const MISSED: Readonly<Record<string, string>> = {
  All: "All missed occurrences run after an outage.",
  Latest: "Only the latest missed occurrence runs after an outage.",
  None: "Missed occurrences are skipped after an outage.",
};

export function ScheduleView(props: {
  readonly namespace: string;
  readonly name: string;
  readonly hasQueue: boolean;
}) {
  const { namespace, name, hasQueue } = props;
  const now = useNow();
  const { all, isPartial } = useSchedules();
  const row = all?.find((one) => one.namespace === namespace && idOf(one) === name);
  if (row === undefined) {
    return (
      <p class="card quiet">
        {all === undefined || isPartial ? "Loading…" : `There is no schedule ${name}.`}
      </p>
    );
  }
  return <Known hasQueue={hasQueue} row={row} now={now} />;
}

function Known(props: {
  readonly row: ScheduleRow;
  readonly now: number;
  readonly hasQueue: boolean;
}) {
  const { row, now, hasQueue } = props;
  const { namespace, spec, problem } = row;
  const { suspended, concurrencyPolicy = "Allow" } = spec;
  const { missed = spec.everySeconds === undefined ? "All" : "Latest", excludedDates = [] } = spec;
  const isFiltered = spec.monthlyPosition || excludedDates.length || spec.startAt || spec.endAt;
  const zone = describedZone(spec)?.replaceAll("_", " ");
  const query = new URLSearchParams({ namespace, schedule: idOf(row), limit: "100" });
  const { value: runs, error } = useData<readonly RunRow[]>(`runs?${query}`);
  const { value: why } = useData<{ why: string }>(
    `schedules/${idOf(row)}/why?${new URLSearchParams({ namespace })}`,
  );
  const { words, hasEnded } = timingOf(row, now);
  return (
    <>
      <nav aria-label="Breadcrumb">
        <a href={to.schedules}>Schedules</a> /
      </nav>
      <header class="row">
        <h1>{labelOf(row)}</h1>
        {suspended ? <span class="pill">paused</span> : null}
        {hasEnded ? <span class="pill">ended</span> : null}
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
        {words()}
        {zone && `, in ${zone}`}. {POLICIES[concurrencyPolicy]} {MISSED[missed]}
      </p>
      {excludedDates.length > 2 ? (
        <p class="quiet">Excluded dates: {excludedDates.toSorted().join(", ")}</p>
      ) : null}
      {spec.schedule === "" ? null : (
        <p class="quiet">
          <code>{spec.schedule}</code> · {spec.dialect && `${spec.dialect} dialect · `}
          <a href={to.try(spec)}>{isFiltered ? "try the expression alone" : "try it"}</a>
        </p>
      )}
      {problem === undefined ? null : <ErrorMessage error={new Error(problem)} />}
      <ErrorMessage error={error} />
      <LastHour row={row} now={now} />
      <Fortnight row={row} now={now} />
      <h2>History</h2>
      <RunHistory runs={runs ?? []} spec={spec} now={now} hasQueue={hasQueue} />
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

/** The last marks stay while those of a moved span load. */
function useMarks({ uid }: ScheduleRow, span: Span, steps: number): readonly Drawn[] {
  const query = new URLSearchParams({
    uid,
    from: new Date(span.from).toISOString(),
    to: new Date(span.to).toISOString(),
    steps: String(steps),
  });
  const last = useRef<Strips>({});
  last.current = useData<Strips>(`strips?${query}`).value ?? last.current;
  return last.current[uid] ?? [];
}

/** Only for a schedule with several occurrences in this hour, which a day's timeline merges. */
function LastHour({ row, now }: { readonly row: ScheduleRow; readonly now: number }) {
  const span = lastHour(now);
  const marks = [...useMarks(row, span, TIMELINE_STEPS), ...timingOf(row, now).marks(span)];
  if (marks.length < 3) return null;
  return (
    <section>
      <h2>The last hour</h2>
      <div class="card days hour">
        <Ticks span={span} />
        <Strip
          span={span}
          now={now}
          namespace={row.namespace}
          label="The last hour"
          hasSeconds={needsSeconds(row.spec)}
          marks={marks}
        />
      </div>
    </section>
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
  const marks = useMarks(row, { from: first, to: last }, 1_000);
  const soon = timingOf(row, now).marks({ from: midnight, to: last - 1 });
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
                hasSeconds={needsSeconds(row.spec)}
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
  const hasNoWorker = useHasNoWorker();
  if (row.spec.suspended) return null;
  const timezone = describedZone(row.spec) ?? viewerZone;
  const timing = timingOf(row, now);
  const next = timing.upcoming((timing.next ?? now) + 400 * DAY, 10);
  const time = needsSeconds(row.spec) ? seconds : clock;
  const isElsewhere = timezone !== viewerZone && isTimeZone(timezone);
  return (
    <section>
      <h2>Upcoming runs{hasNoWorker && `, ${IF_WORKER_RUNS}`}</h2>
      {next.length === 0 ? (
        <p class="card quiet">{timing.hasEnded ? "This schedule has ended." : "None are known."}</p>
      ) : null}
      <ol class="card coming" hidden={next.length === 0}>
        {next.map((at) => (
          <li key={at}>
            <span class="numbers">
              {at - now < 300 * DAY ? `${shortDay(at)}, ${time(at)}` : dateTime(at)}
            </span>{" "}
            <span class="quiet numbers">
              {isElsewhere ? `(${time(at, timezone)} in ${timezone}) ` : ""}
              {fromNow(at, now)}
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}
