import { explainJobReason } from "@mesh/jobs";
import type { WorkState } from "../jobs/record.ts";

const MAX_LENGTH = 300;

/** The first line of the last attempt's error, or else why the Job ended. */
export function errorLineOf(
  { job, tasks = [] }: Partial<WorkState>,
  redact: (text: string) => string = String,
): string {
  const task = job?.status === "failed" ? tasks.at(-1) : tasks.findLast(({ message }) => message);
  const line = redact(task?.message ?? "")
    .trim()
    .slice(0, MAX_LENGTH)
    .split("\n", 1)[0];
  if (line) return line.replace(/[\0\p{Cs}]/gu, "");
  if (task?.failureReason) return explainJobReason(task.failureReason);
  if (task?.exitCode) return `exit code ${task.exitCode}`;
  return job?.reason ? explainJobReason(job.reason) : "no error message";
}

const WORD = /[\p{L}\d_]+(?:[-.:+@][\p{L}\d_]+)*/gu;
const BEFORE_CODE = /(?:error|https?|smtp|status|code|errno|returned|responded(?: with)?)\W{1,3}$/i;

/**
 * The line with `*` for what varies between failures with one cause: e-mail addresses, and words
 * with a digit. Status codes and names such as `IPv6` stay, because they tell causes apart.
 */
export function errorPatternOf(line: string): string {
  return line.replace(WORD, (word, at: number) => {
    if (!/[\d@]/.test(word) || /^(?:S3|EC2|IPv[46]|utf-?8|\w+Error)$/i.test(word)) return word;
    const before = line.slice(Math.max(0, at - 20), at);
    if (/^[A-Z]?\d{1,5}$/.test(word) && BEFORE_CODE.test(before)) return word;
    // As in `503 Service Unavailable`.
    return /^[45]\d\d [A-Z][a-z]/.test(line.slice(at)) ? word : "*";
  });
}
