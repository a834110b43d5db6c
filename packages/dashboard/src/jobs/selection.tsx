import type { About, JobRow } from "@mesh/views";
import { useMemo, useState } from "preact/hooks";
import { changeSelected, VERBS, type Verb, verbsOfJob } from "../api/bulk-actions.ts";
import { useLink } from "../api/connection.ts";
import { ActionButton } from "../components/kit.tsx";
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

/** In a mixed selection, each button takes only the Jobs that it applies to. */
export function SelectionActions(props: Props & { readonly about: About }) {
  const { jobs, selection, about } = props;
  const selected = jobs.filter((job) => selection.keys.has(keyOf(job)));
  return (Object.keys(VERBS) as Verb[]).map((verb) => {
    const own = selected.filter((job) => verbsOfJob(job, about).includes(verb));
    if (own.length === 0) return null;
    const action = changeSelected(verb, own, about.hasQueue === true);
    return (
      <ActionButton key={verb} kind={action.isDanger ? "danger" : "main"} action={action}>
        {VERBS[verb].label(`${own.length}`)}
      </ActionButton>
    );
  });
}
