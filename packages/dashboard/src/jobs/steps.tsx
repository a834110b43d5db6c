import {
  formatCount,
  type PageRange,
  plainText,
  type QueueJobPage,
  STEPS_PER_PAGE,
  type StepPaging,
  type StepRow,
} from "@mesh/views";
import { ExactTime } from "../components/kit.tsx";
import { Json } from "./values.tsx";

/** Shows the page of a list that begins with this number, or without one its newest page. */
export type ShowPage = (list: "step" | "failed", first?: number) => void;

interface Props {
  readonly job: Partial<Pick<QueueJobPage, "steps" | "waits" | "paging">>;
  readonly showPage: ShowPage;
}

const STEPS_ID = "completed-steps";

/** A Job's completed steps. A long Job has them in pages, newest first. */
export function Steps({ job: { steps = [], waits = [], paging }, showPage }: Props) {
  // A call that creates children is complete long before they are, so only a numbered page has it.
  const shown = paging ? steps : steps.filter(({ kind }) => kind !== "children");
  if (shown.length === 0) return null;
  const rows = shown.map((step, i) => {
    const number = (paging?.first ?? 1) + i;
    return <Step key={number} step={step} waits={waits} number={paging && number} />;
  });
  return (
    <section id={STEPS_ID} aria-label="Completed steps">
      <h2>Completed steps</h2>
      {paging && <Pager noun="step" range={paging} show={(first) => showPage("step", first)} />}
      <ol class="card job-items">{paging ? rows.toReversed() : rows}</ol>
    </section>
  );
}

function Step(props: {
  readonly step: StepRow;
  readonly waits: QueueJobPage["waits"];
  readonly number: number | undefined;
}) {
  const { step, waits, number } = props;
  const { kind, label, at, result, status } = step;
  const isVoid = kind === "message" && result === undefined;
  return (
    <li>
      <div class="attempt-head">
        <strong class="step-done" aria-hidden="true">
          {status || isVoid ? "–" : kind === "children" ? "→" : "✓"}
        </strong>
        <span>
          {number !== undefined && <span class="quiet">{formatCount(number)}. </span>}
          {label} <span class="quiet">{status ?? noteOf(step, waits)}</span>
        </span>
        <ExactTime at={at} />
      </div>
      {result !== undefined && (kind === "step" || kind === "message") && (
        <details>
          <summary>{kind === "message" ? "Message" : "Step result"}</summary>
          <Json value={result} />
        </details>
      )}
    </li>
  );
}

function noteOf({ kind, label, result }: StepRow, waits: QueueJobPage["waits"]): string {
  switch (kind) {
    case "step":
      return triesBefore(label, waits);
    case "message":
      return result === undefined ? "timed out" : "message received";
    case "patch":
      return "patch applied";
    case "children": {
      const { count } = result as { readonly count: number };
      return `created ${formatCount(count)} ${count === 1 ? "child" : "children"}`;
    }
  }
}

/** How often a completed step had failed; empty if it never had. */
function triesBefore(step: string, waits: QueueJobPage["waits"]): string {
  const last = waits.findLast(({ label, failedTry }) => failedTry && label === step)?.failedTry;
  if (last === undefined) return "";
  return `after ${formatCount(last.number)} failed ${last.number === 1 ? "try" : "tries"}`;
}

/** The failures of a long Job, which would be hard to find among its pages of steps. */
export function FailedSteps(props: Pick<StepPaging, "failed"> & Pick<Props, "showPage">) {
  const { failed, showPage } = props;
  if (failed.total === 0) return null;
  const showSteps = (last: number): void => {
    showPage("step", firstOfPageUpTo(last));
    document.getElementById(STEPS_ID)?.scrollIntoView();
  };
  return (
    <section aria-label="Failed steps">
      <h2>Failed steps</h2>
      <Pager noun="failed step" range={failed} show={(first) => showPage("failed", first)} />
      <ol class="card job-items">
        {failed.items
          .map(({ label, at, message, stepsBefore }, i) => (
            <li key={failed.first + i} class="attempt failed">
              <div class="attempt-head">
                <strong aria-hidden="true">✕</strong>
                <span>
                  {label}{" "}
                  {stepsBefore > 0 && (
                    <button type="button" class="plain" onClick={() => showSteps(stepsBefore)}>
                      after step {formatCount(stepsBefore)}
                    </button>
                  )}
                </span>
                <ExactTime at={at} />
              </div>
              {message && <div class="error-text">{plainText(message)}</div>}
            </li>
          ))
          .reverse()}
      </ol>
    </section>
  );
}

const firstOfPageUpTo = (last: number): number => Math.max(1, last - STEPS_PER_PAGE + 1);

function Pager(props: {
  readonly noun: string;
  readonly range: PageRange;
  readonly show: (first?: number) => void;
}) {
  const { noun, range, show } = props;
  const { first, total } = range;
  if (total <= STEPS_PER_PAGE) return null;
  const last = first + STEPS_PER_PAGE - 1;
  const move = (name: string, isPossible: boolean, to?: number) => (
    <button type="button" disabled={!isPossible} onClick={() => show(to)}>
      {name}
    </button>
  );
  const goTo = (event: SubmitEvent): void => {
    event.preventDefault();
    const number = new FormData(event.currentTarget as HTMLFormElement).get("number");
    show(firstOfPageUpTo(Number(number)));
  };
  return (
    <form class="step-pager" aria-label={`Pages of ${noun}s`} onSubmit={goTo}>
      <span>
        {formatCount(first)}–{formatCount(last)} of {formatCount(total)}
      </span>
      {move("Older", first > 1, firstOfPageUpTo(first - 1))}
      {move("Newer", last < total, last + STEPS_PER_PAGE < total ? last + 1 : undefined)}
      {move("Newest", last < total)}
      <input
        name="number"
        type="number"
        min={1}
        max={total}
        required
        placeholder="Go to…"
        aria-label={`Go to ${noun} number`}
      />
    </form>
  );
}
