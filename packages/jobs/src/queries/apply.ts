import { checkObject } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "../model/job.ts";

/**
 * What to do when a Job manifest is applied. `active` and `ended` are conflicts: a Job of that name
 * exists with different content, and is still active, or has ended and `replace` is not set.
 */
export type JobApplication = "create" | "unchanged" | "replace" | "active" | "ended";

/**
 * Compares the desired Job with the existing Job of that name, if there is one. `isSame` says
 * whether both have the same content. An ended Job with different content is replaced only with
 * `replace`. One that `isWaiting` for an attempt is replaced if the manifest `hasOwner`.
 *
 * @example
 * decideApplication({ status: "succeeded", isSame: false }, { replace: true }); // "replace"
 */
export function decideApplication(
  known:
    | { readonly status: JobStatus; readonly isSame: boolean; readonly isWaiting?: boolean }
    | undefined,
  options: { readonly replace: boolean; readonly hasOwner?: boolean },
): JobApplication {
  checkObject(options, "options");
  if (known === undefined) return "create";
  if (checkObject(known, "known").isSame) return "unchanged";
  if (!isTerminalJob(known.status))
    return known.isWaiting && options.hasOwner ? "replace" : "active";
  return options.replace ? "replace" : "ended";
}
