import {
  type About,
  type Attempt,
  formatDuration,
  type JobPage,
  type WorkerRow,
} from "@mesh/views";
import { useData } from "../api/data.ts";
import { ExactTime } from "../components/kit.tsx";
import { useNow } from "../components/now.ts";
import { notableExitCode } from "../format/run-facts.ts";
import { SECOND } from "../format/times.ts";
import { countOf } from "../format/words.ts";
import { parseError } from "./error-text.ts";

type Outcome = "running" | "lost" | "succeeded" | "failed" | "cancelled";

/** The attempts, the latest first, each with its error and its place on a shared timeline. */
export function Attempts({ job, about }: { readonly job: JobPage; readonly about: About }) {
  const hasNodes = about.parts.includes("nodes");
  const workers = useData<readonly WorkerRow[]>(about.hasQueue ? "workers" : undefined).value;
  const now = useNow(SECOND);
  // An attempt can fail before it starts, for example on a missing image.
  const attempts = job.list.flatMap((attempt, i) => {
    const { startedAt, endedAt, failure, status } = attempt;
    const at = startedAt ?? (failure || status === "failed" ? endedAt : undefined);
    if (at === undefined) return [];
    const end = endedAt === undefined ? now : Date.parse(endedAt);
    return [{ attempt, number: i + 1, at, start: Date.parse(at), end }];
  });
  if (attempts.length === 0) return null;
  const from = Math.min(...attempts.map(({ start }) => start));
  const span = Math.max(1, ...attempts.map(({ end }) => end - from));
  const percent = (ms: number): string => `${(100 * ms) / span}%`;
  return (
    <section aria-label="Attempts">
      <h2>{countOf(attempts.length, "attempt")}</h2>
      <ol class="card job-items">
        {attempts.reverse().map(({ attempt, number, at, start, end }) => {
          const outcome = outcomeOf(attempt, job);
          const worker = workers?.find(({ id }) => id === attempt.node);
          return (
            <li key={attempt.id} class={`attempt ${outcome}`}>
              <div class="attempt-head">
                <strong class="numbers">#{number}</strong>
                <span class="numbers">
                  {describe(attempt, outcome, formatDuration(end - start), hasNodes)}
                  {hasNodes && attempt.node !== undefined ? ` on ${attempt.node}` : ""}
                  {worker && ` on ${worker.host} (pid ${worker.pid})`}
                </span>
                {attempts.length > 1 && (
                  <span class="attempt-span">
                    <i style={{ left: percent(start - from), width: percent(end - start) }} />
                  </span>
                )}
                <ExactTime at={at} />
              </div>
              {attempt.message && <ErrorText text={attempt.message} />}
            </li>
          );
        })}
      </ol>
    </section>
  );
}

function outcomeOf(attempt: Attempt, { list, status, leaseExpiredAt }: JobPage): Outcome {
  if (attempt.endedAt === undefined) return leaseExpiredAt === undefined ? "running" : "lost";
  const isFinal = attempt === list.at(-1) && (status === "succeeded" || status === "cancelled");
  return isFinal ? status : "failed";
}

function describe(attempt: Attempt, outcome: Outcome, duration: string, hasNodes: boolean): string {
  if (outcome === "lost") return hasNodes ? "out of contact" : "its worker is lost";
  const { exitCode = 0, failure, startedAt } = attempt;
  if (outcome === "running") return `running for ${duration}`;
  const when = startedAt === undefined ? "before it started" : `after ${duration}`;
  if (startedAt !== undefined && wasLost(attempt)) {
    const cause = hasNodes || failure !== "the node was lost" ? failure : "the worker was lost";
    return `failed, noticed ${duration} after its start: ${cause}`;
  }
  if (failure !== undefined) return `failed ${when}: ${failure}`;
  if (outcome !== "failed" || exitCode === 0) return `${outcome} ${when}`;
  if (hasNodes) return `exit ${exitCode} ${when}`;
  return `failed ${when}${notableExitCode(exitCode, true) ? ` with exitCode ${exitCode}` : ""}`;
}

/** The end of such an attempt is when its loss was noticed. How long it ran is not known. */
const wasLost = ({ failure = "", message = "" }: Attempt): boolean =>
  /^the (node|worker) was lost$/.test(failure) ||
  (failure !== "" && message.startsWith("timed out: its worker was lost"));

function ErrorText({ text }: { readonly text: string }) {
  const { message, causes, frames } = parseError(text);
  return (
    <div class="error-text">
      <pre>{message}</pre>
      {causes.map((cause, i) => (
        <pre key={i}>
          <span class="quiet">Caused by: </span>
          {cause}
        </pre>
      ))}
      {frames.length > 0 && (
        <details>
          <summary>Stack trace</summary>
          <pre class="quiet">{frames.join("\n")}</pre>
        </details>
      )}
    </div>
  );
}
