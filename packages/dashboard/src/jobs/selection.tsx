import type { JobRow } from "@mesh/views";
import { useMemo, useState } from "preact/hooks";
import { changeSelected, verbFor } from "../api/bulk-actions.ts";
import { useLink } from "../api/connection.ts";
import { ActionButton } from "../components/kit.tsx";
import { keyOf } from "./read-page.ts";

export interface Selection {
  readonly keys: ReadonlySet<string>;
  readonly set: (jobs: readonly JobRow[], isSelected: boolean) => void;
}

/** A fleet server can cancel a Job, but not retry it. */
export const isSelectable = ({ status }: JobRow, hasQueue: boolean): boolean =>
  hasQueue ? verbFor(status) !== undefined : verbFor(status) === "cancel";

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
export function SelectionActions(props: Props & { readonly hasQueue: boolean }) {
  const { jobs, selection, hasQueue } = props;
  const selected = jobs.filter((job) => selection.keys.has(keyOf(job)));
  const failed = selected.filter(({ status }) => verbFor(status) === "retry");
  const unfinished = selected.filter(({ status }) => verbFor(status) === "cancel");
  return (
    <>
      {failed.length > 0 && (
        <ActionButton kind="main" action={changeSelected("retry", failed, hasQueue)}>
          Retry {failed.length}
        </ActionButton>
      )}
      {unfinished.length > 0 && (
        <ActionButton kind="danger" action={changeSelected("cancel", unfinished, hasQueue)}>
          Cancel {unfinished.length}
        </ActionButton>
      )}
    </>
  );
}
