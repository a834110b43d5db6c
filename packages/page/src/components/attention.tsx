import { type Attention, describeAttention, type ScheduleRow } from "@mesh/views";
import { useState } from "preact/hooks";
import { runAgain, runMissed } from "../api/actions.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import { timingOf } from "../api/schedules.ts";
import { moment } from "../times.ts";
import { ActionButton, to, workName } from "./kit.tsx";

/** After a bad night the schedules should still be in sight. */
const SHOWN = 5;

const LINKS: Partial<Record<Attention["kind"], string>> = {
  waiting: "Waiting Jobs",
  problem: "Blocking run",
};

/** The problems that need attention, each with the action that fixes it. */
export function AttentionList({
  attention,
  all,
  now,
}: {
  readonly attention?: readonly Attention[] | undefined;
  readonly all?: readonly ScheduleRow[] | undefined;
  readonly now: number;
}) {
  const [isWhole, setWhole] = useState(false);
  if (attention === undefined || all === undefined) return null;
  if (attention.length > 0) {
    const shown = isWhole ? attention : attention.slice(0, SHOWN);
    return (
      <section aria-label="Needs attention">
        <h2>Needs attention</h2>
        <div class="needs">
          {shown.map((one) => (
            <AttentionCard key={keyOf(one)} one={one} all={all} now={now} />
          ))}
        </div>
        {shown.length === attention.length ? null : (
          <button type="button" class="plain" onClick={() => setWhole(true)}>
            Show {attention.length - shown.length} more
          </button>
        )}
      </section>
    );
  }
  const times = all.flatMap((row) => {
    const { next } = timingOf(row, now);
    return next === undefined ? [] : [{ name: labelOf(row), next }];
  });
  const first = times.reduce(
    (a, b) => (b.next < a.next ? b : a),
    times[0] ?? { name: "", next: 0 },
  );
  const next = times.length === 0 ? "" : ` Next: ${first.name} at ${moment(first.next, now)}.`;
  return (
    <p class="card calm">
      {all.length === 0 ? "There are no schedules yet." : `Nothing needs attention.${next}`}
    </p>
  );
}

/** One object may have several problems. */
const keyOf = ({ kind, namespace, schedule, work, message }: Attention): string =>
  JSON.stringify([kind, namespace, schedule, work, message]);

function AttentionCard({
  one,
  all,
  now,
}: {
  readonly one: Attention;
  readonly all: readonly ScheduleRow[];
  readonly now: number;
}) {
  const { kind, namespace, schedule, jobId } = one;
  const row = all.find((each) => each.namespace === namespace && idOf(each) === schedule);
  const labelled = row === undefined ? one : { ...one, schedule: labelOf(row) };
  const { subject, summary, exit, detail } = describeAttention(labelled, {
    time: (at) => moment(at, now),
    work: workName,
  });
  // A Job's own output is shown unchanged.
  const why = kind === "missed" ? asSentence(detail) : detail;
  return (
    <article class={`card ${kind}`}>
      <div>
        <a href={placeOf(one)}>
          <strong>{subject}</strong>
        </a>{" "}
        {summary}
        <p class="quiet">
          {exit}
          {exit && why ? " · " : ""}
          <span class={kind === "failed" ? "code" : ""}>{why}</span>
        </p>
      </div>
      <div class="row">
        {jobId === undefined ? null : (
          <a class="button" href={to.job(namespace, jobId)}>
            {LINKS[kind] ?? "History"}
          </a>
        )}
        {kind === "failed" && jobId !== undefined ? (
          <ActionButton
            kind="main"
            action={runAgain({
              namespace,
              jobId,
              ...(schedule === undefined ? {} : { at: one.lastAt }),
            })}
          />
        ) : null}
        {kind === "missed" ? <ActionButton action={runMissed(one)} /> : null}
      </div>
    </article>
  );
}

/** Where more is to be seen of it. */
function placeOf({ namespace, schedule, jobId }: Attention): string {
  if (schedule !== undefined) return to.schedule(namespace, schedule);
  return jobId === undefined ? to.nodes : to.job(namespace, jobId);
}

const asSentence = (line: string): string => `${line.charAt(0).toUpperCase()}${line.slice(1)}.`;
