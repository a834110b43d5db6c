import type { About, JobRow, Refusals } from "@mesh/views";
import { useEffect, useMemo, useState } from "preact/hooks";
import { changeSelected, VERBS, type Verb, verbsOfJob } from "../api/bulk-actions.ts";
import { get, useLink } from "../api/connection.ts";
import { jobLabel } from "../api/job-actions.ts";
import { jobPath } from "../api/links.ts";
import { ActionButton } from "../components/kit.tsx";
import { RefusalNotes } from "../components/refusals.tsx";
import { keyOf } from "./read-page.ts";

export interface Selection {
  readonly keys: ReadonlySet<string>;
  readonly set: (jobs: readonly JobRow[], isSelected: boolean) => void;
}

export const isSelectable = (job: JobRow, about: About): boolean =>
  verbsOfJob(job, about).length > 0;

/** The selected rows. Leaving the page or completing an action clears them. */
export function useSelection(pageKey: string): Selection {
  const keys = useMemo(() => new Set<string>(), [pageKey, useLink().own]);
  const [, render] = useState({});
  return {
    keys,
    set(jobs, isSelected) {
      for (const job of jobs) keys[isSelected ? "add" : "delete"](keyOf(job));
      render({});
    },
  };
}

interface Props {
  /** The rows that can be selected. */
  readonly jobs: readonly JobRow[];
  readonly selection: Selection;
}

export function SelectAll({ jobs, selection: { keys, set } }: Props) {
  const isAll = jobs.length > 0 && keys.size === jobs.length;
  return (
    <input
      type="checkbox"
      aria-label="Select all on this page"
      disabled={jobs.length === 0}
      checked={isAll}
      indeterminate={keys.size > 0 && !isAll}
      onChange={() => set(jobs, !isAll)}
    />
  );
}

/** The selected Jobs, each with its refusals once they are known. */
type Selected = readonly (JobRow & { readonly refusals?: Refusals | undefined })[];

/** Reads the refusals of a Job only when it is selected, so that a list costs nothing more. */
export function useSelected({ jobs, selection: { keys } }: Props, { hasQueue }: About): Selected {
  const known = useMemo(() => new Map<string, Refusals>(), [keys]);
  const [, render] = useState({});
  const selected = jobs.filter((job) => keys.has(keyOf(job)));
  const next = selected.find((job) => hasQueue && mayBeRefused(job) && !known.has(keyOf(job)));
  // One request at a time leaves the browser's other connections to the action.
  useEffect(() => {
    if (next === undefined) return;
    get<Refusals>(jobPath(next, "refusals"))
      .catch((): Refusals => ({}))
      .then(({ rerun: _, ...refusals }) => {
        known.set(keyOf(next), refusals);
        render({});
      });
  }, [known, next && keyOf(next)]);
  return selected.map((job) => ({ ...job, refusals: known.get(keyOf(job)) }));
}

const mayBeRefused = ({ status, parent, attempts }: JobRow): boolean =>
  status === "failed" ||
  (status === "cancelled" && attempts > 0) ||
  (parent !== undefined && status !== "pending" && status !== "running");

const SHOWN_REFUSALS = 3;

/** Why the buttons leave out some of the selected Jobs. */
export function SelectionNotes({ selected }: { readonly selected: Selected }) {
  const refused = selected.filter(({ refusals }) => refusals?.retry ?? refusals?.delete);
  const others = refused.length - SHOWN_REFUSALS;
  if (refused.length === 0) return null;
  return (
    <div class="list-refusals">
      {refused.slice(0, SHOWN_REFUSALS).map((job) => (
        <RefusalNotes key={keyOf(job)} subject={jobLabel(job)} refusals={job.refusals} />
      ))}
      {others > 0 && <p class="refusal quiet">And {others} more.</p>}
    </div>
  );
}

/** In a mixed selection, each button takes only the Jobs that it applies to. */
export function SelectionActions(props: { readonly selected: Selected; readonly about: About }) {
  const { selected, about } = props;
  return (Object.keys(VERBS) as Verb[]).map((verb) => {
    const own = selected.filter((job) => verbsOfJob(job, about, job.refusals).includes(verb));
    if (own.length === 0) return null;
    const action = changeSelected(verb, own, about.hasQueue === true);
    return (
      <ActionButton key={verb} kind={action.isDanger ? "danger" : "main"} action={action}>
        {VERBS[verb].label(`${own.length}`)}
      </ActionButton>
    );
  });
}
