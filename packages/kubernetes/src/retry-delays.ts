import type { JobTemplate } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { backoffLimitOf, retryDelaySeconds } from "@mesh/jobs/internal";
import type { Reporter } from "./reporter.ts";

/** The delays of Kubernetes, which a Job cannot change. */
export const KUBERNETES_BACKOFF: JobTemplate["backoff"] = {
  kind: "Exponential",
  delaySeconds: 10,
  factor: 2,
  maxSeconds: 360,
};
const MAX_BACKOFF_LIMIT = 10_000;

/** Refuses a backoff that outlasts that of Kubernetes, where the retries would run out early. */
export function checkDelays(reporter: Reporter, path: Path, template: JobTemplate): void {
  const { backoff } = template;
  const retries = backoffLimitOf(template);
  if (retries === 0) return;
  const [here, there] = [totalSeconds(backoff, retries), totalSeconds(KUBERNETES_BACKOFF, retries)];
  const place = [...path, backoff === undefined ? "backoffLimit" : "backoff"];
  if (here <= there) {
    reporter.warn("kubernetes.delay", place, {
      message: "Kubernetes waits 10 s before the first retry, and then longer, up to 6 minutes",
      help: "the number of attempts stays the same, but you cannot choose the delay",
    });
    return;
  }
  const needed = retriesLasting(here);
  const edit = needed ? `${needed} to wait as long` : `${MAX_BACKOFF_LIMIT} for the longest wait`;
  reporter.refuse("kubernetes.delay", place, {
    message: `the retries would run out after ${there} s of delay, not ${Math.ceil(here)} s`,
    help: `Kubernetes has its own delays: remove backoff, and write backoffLimit: ${edit}`,
  });
}

/** The sum of the delays before that many retries. Jitter only shortens them, and is ignored. */
function totalSeconds(backoff: JobTemplate["backoff"], retries: number): number {
  let total = 0;
  for (let failures = 1; failures <= retries; failures += 1) total += delayAfter(backoff, failures);
  return total;
}

/** The fewest retries for which Kubernetes waits that long, if a manifest can have so many. */
function retriesLasting(seconds: number): number | undefined {
  let total = 0;
  for (let failures = 1; failures <= MAX_BACKOFF_LIMIT; failures += 1) {
    total += delayAfter(KUBERNETES_BACKOFF, failures);
    if (total >= seconds) return failures;
  }
  return undefined;
}

function delayAfter(backoff: JobTemplate["backoff"], failures: number): number {
  if (backoff === undefined || backoff.kind === "None") return 0;
  return retryDelaySeconds({ ...backoff, jitter: 0 }, { failures, jobId: "" });
}
