import { useState } from "preact/hooks";
import { runAgain, runMissed } from "../api/actions.ts";
import type { Attention, ScheduleRow } from "../api/data.ts";
import { timingOf } from "../api/schedules.ts";
import { moment } from "../times.ts";
import { ActionButton, to, workName } from "./kit.tsx";

/** After a bad night the schedules should still be in sight. */
const SHOWN = 5;

const LINKS: Partial<Record<Attention["kind"], string>> = {
  waiting: "Waiting Jobs",
  problem: "Blocking run",
};

/** What a person has to look at, each with the button that mends it. */
export function Needs({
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
            <Need key={keyOf(one)} one={one} now={now} />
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
    return next === undefined ? [] : [{ name: row.name, next }];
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

function Need({ one, now }: { readonly one: Attention; readonly now: number }) {
  const { kind, namespace, schedule, work, jobId, count, countIsExact } = one;
  const [first, last] = [Date.parse(one.firstAt), Date.parse(one.lastAt)];
  const many = `${countIsExact ? "" : "more than "}${count}`;
  const span =
    count === 1
      ? `at ${moment(last, now)}`
      : `${many} times, from ${moment(first, now)} to ${moment(last, now)}`;
  const tries =
    one.attempts === undefined || one.attempts < 2 ? "" : `, after ${one.attempts} attempts`;
  const verb = count === 1 || schedule ? "has" : "have";
  const said = {
    failed: `failed ${span}${tries}`,
    missed: `did not run ${span}`,
    waiting: `${verb} waited for a node since ${moment(first, now)}`,
    problem: "cannot be evaluated",
    blocked: `has been blocked since ${moment(first, now)}`,
    overdue: `has been overdue since ${moment(first, now)}`,
    unreachable: `is unreachable, last seen ${moment(first, now)}`,
    lost: `is lost, last seen ${moment(first, now)}`,
    node: "cannot apply a module",
    container: `failed ${span}`,
  };
  const code = one.exitCode ? `exit ${one.exitCode}` : "";
  const why = sentence(one);
  const name = schedule ?? (count === 1 ? jobId : undefined);
  return (
    <article class={`card ${kind}`}>
      <div>
        <a href={placeOf(one)}>
          <strong>{name ?? (work === "" ? `${many} Jobs` : workName(work))}</strong>
        </a>{" "}
        {said[one.condition ?? kind]}
        <p class="quiet">
          {code}
          {code && why ? " · " : ""}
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

/** What the work said stands as it is; our own words begin a sentence. */
function sentence({ kind, message }: Attention): string {
  const [line = ""] = message.split("\n");
  return kind === "missed" ? `${line.charAt(0).toUpperCase()}${line.slice(1)}.` : line;
}
