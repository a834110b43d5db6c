import { formatCount, type WaitRow } from "@mesh/views";
import { useState } from "preact/hooks";
import { ExactTime } from "../components/kit.tsx";
import { readable } from "../format/times.ts";
import { describeWait } from "../format/waits.ts";

/** A page of steps can have 200 waits. */
const WAITS_SHOWN = 20;

/** Why a Job began, what it has waited for, and why it ended. */
export function History(props: {
  readonly why: readonly string[];
  readonly waits: readonly WaitRow[];
  /** Whether these are only the waits among one page of steps. */
  readonly isPart: boolean;
  readonly hasEnded: boolean;
}) {
  const { why, waits, isPart, hasEnded } = props;
  const [isExpanded, setExpanded] = useState(false);
  if (why.length + waits.length === 0) return null;
  const now = Date.now();
  const hidden = isExpanded ? 0 : Math.max(0, waits.length - WAITS_SHOWN);
  const [beginning, ...ending] = why.map((fact) => (
    <li key={fact} title={fact}>
      {readable(fact, now)}
    </li>
  ));
  return (
    <section aria-label="History">
      <h2>History</h2>
      <ol class="card job-items job-history">
        {beginning}
        {isPart && <li class="quiet">Only the waits among the shown steps are listed.</li>}
        {hidden > 0 && (
          <li>
            <button type="button" class="plain" onClick={() => setExpanded(true)}>
              Show all {formatCount(waits.length)} waits
            </button>
          </li>
        )}
        {waits.slice(hidden).map((wait, i) => (
          <li key={hidden + i} class="job-link">
            <span class={wait.isCurrent ? "current" : undefined}>
              {describeWait(wait, now, hasEnded)}
            </span>
            <span class="quiet job-moment">
              {wait.isCurrent ? "since" : "from"} <ExactTime at={wait.since} />
            </span>
          </li>
        ))}
        {ending}
      </ol>
    </section>
  );
}
