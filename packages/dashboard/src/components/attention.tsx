import { type Attention, describeAttention } from "@mesh/views";
import { useState } from "preact/hooks";
import { retry, runAgain, runMissed } from "../api/actions.ts";
import type { ListedSchedule } from "../api/containers.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import { needsSeconds, timingOf } from "../format/schedule-timing.ts";
import { occurrenceTime } from "../format/times.ts";
import { workName } from "../format/words.ts";
import { WaitingJobs } from "./dependents.tsx";
import { ActionButton, to } from "./kit.tsx";

/** After a bad night the schedules should still be in sight. */
const SHOWN = 5;

const LINKS: Partial<Record<Attention["kind"], string>> = {
  waiting: "Queued Jobs",
  problem: "Blocking run",
};

/** The problems that need attention, each with the action that fixes it. */
export function AttentionList({
  attention,
  all,
  now,
  hasQueue,
}: {
  readonly attention?: readonly Attention[] | undefined;
  readonly all?: readonly ListedSchedule[] | undefined;
  readonly now: number;
  readonly hasQueue: boolean;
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
            <AttentionCard key={keyOf(one)} one={one} all={all} now={now} hasQueue={hasQueue} />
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
    return next === undefined ? [] : [{ row, next }];
  });
  const [first] = times.sort((a, b) => a.next - b.next);
  const time = first && occurrenceTime(first.next, now, needsSeconds(first.row.spec));
  const next = first === undefined ? "" : ` Next: ${labelOf(first.row)} at ${time}.`;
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
  hasQueue,
}: {
  readonly one: Attention;
  readonly all: readonly ListedSchedule[];
  readonly now: number;
  readonly hasQueue: boolean;
}) {
  const { kind, namespace, schedule } = one;
  const row = all.find((each) => each.namespace === namespace && idOf(each) === schedule);
  const labelled = row === undefined ? one : { ...one, schedule: labelOf(row) };
  // A handler's thrown error is stored as exit code 1, unless it names another.
  const exitCode = hasQueue && one.exitCode === 1 ? undefined : one.exitCode;
  const time = (at: number) => occurrenceTime(at, now, row !== undefined && needsSeconds(row.spec));
  const { subject, summary, exit, detail } = describeAttention(
    { ...labelled, exitCode },
    { time, work: workName },
  );
  const list =
    hasQueue && kind === "failed" && schedule === undefined && one.count > 1
      ? to.jobList({ status: "failed", work: one.work, namespace })
      : undefined;
  // A Job's own output is shown unchanged.
  const why = kind === "missed" ? asSentence(detail) : detail;
  return (
    <article class={`card ${kind}`}>
      <div>
        <a href={list ?? placeOf(one)}>
          <strong>{subject}</strong>
        </a>{" "}
        {summary}
        <p class="quiet">
          {kind === "failed" && one.count > 1 && (exit || why) ? "Latest error: " : ""}
          {exit}
          {exit && why ? " · " : ""}
          <span class={kind === "failed" ? "code" : ""}>{why}</span>
        </p>
        <WaitingJobs namespace={namespace} dependents={one.dependents} />
      </div>
      {list === undefined ? (
        <Remedies one={one} hasQueue={hasQueue} lastTime={time(Date.parse(one.lastAt))} />
      ) : (
        <a class="button" href={list}>
          Show failed Jobs
        </a>
      )}
    </article>
  );
}

function Remedies(props: {
  readonly one: Attention;
  readonly hasQueue: boolean;
  readonly lastTime: string;
}) {
  const { one, hasQueue, lastTime } = props;
  const { kind, namespace, schedule, jobId } = one;
  const at = schedule === undefined ? undefined : one.lastAt;
  return (
    <div class="row">
      {jobId === undefined ? null : (
        <a class="button" href={to.job(namespace, jobId)}>
          {LINKS[kind] ?? "History"}
        </a>
      )}
      {kind === "failed" && jobId !== undefined ? (
        <ActionButton
          kind="main"
          action={
            hasQueue
              ? retry({ namespace, id: jobId })
              : runAgain({ namespace, jobId, at }, hasQueue)
          }
        >
          {hasQueue && one.count > 1 ? `Retry ${lastTime}` : undefined}
        </ActionButton>
      ) : null}
      {kind === "missed" ? <ActionButton action={runMissed(one)} /> : null}
    </div>
  );
}

/** Where more is to be seen of it. */
function placeOf({ namespace, schedule, jobId }: Attention): string {
  if (schedule !== undefined) return to.schedule(namespace, schedule);
  return jobId === undefined ? to.nodes : to.job(namespace, jobId);
}

const asSentence = (line: string): string => `${line.charAt(0).toUpperCase()}${line.slice(1)}.`;
