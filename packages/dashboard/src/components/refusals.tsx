import type { JobLink, Refusals } from "@mesh/views";
import type { ComponentChildren } from "preact";
import { useData } from "../api/data.ts";
import { jobPath } from "../api/links.ts";

// What replaces the button of an action that the server would refuse.

const PAST = { retry: "retried", rerun: "run again", delete: "deleted" } as const;

/** A line for each reason to refuse an action, which also says what to do instead. */
export function RefusalNotes(props: {
  readonly subject: string;
  readonly refusals: Refusals | undefined;
}) {
  const { subject, refusals = {} } = props;
  const verbs = Object.keys(PAST) as (keyof Refusals)[];
  return [...new Set(verbs.flatMap((verb) => refusals[verb] ?? []))].map((reason) => {
    const refused = verbs.filter((verb) => refusals[verb] === reason).map((verb) => PAST[verb]);
    return (
      <p key={reason} class="refusal quiet">
        {subject} cannot be {refused.join(" or ")}, because {reason}.
      </p>
    );
  });
}

/** Shows its Retry button, or else why the Job cannot be retried. */
export function IfRetriable(props: {
  readonly job: JobLink;
  readonly children: ComponentChildren;
}) {
  const { value, error } = useData<Refusals>(jobPath(props.job, "refusals"));
  if ((value ?? error) === undefined) return null;
  const retry = value?.retry;
  return retry ? <RefusalNotes subject="It" refusals={{ retry }} /> : props.children;
}
