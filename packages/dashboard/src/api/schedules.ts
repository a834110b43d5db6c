import type { ScheduleRow } from "@mesh/views";
import { useRef, useState } from "preact/hooks";
import { get, useLink } from "./connection.ts";
import { useLoaded } from "./data.ts";
import { withQuery } from "./job-filter.ts";
import { idOf, sortedByName } from "./schedule-names.ts";

const PAGE = 1_000;
/** How often a long list is read anew: what happens to its schedules comes at once. */
const LIST_MS = 30_000;

export interface Listed {
  readonly all?: readonly ScheduleRow[] | undefined;
  /** Set while the first read has pages left. */
  readonly isPartial: boolean;
}

/** All schedules, page by page; the first page is there at once. */
export function useSchedules(): Listed {
  const [partial, setPartial] = useState<readonly ScheduleRow[]>();
  const latest = useRef({ own: 0 });
  latest.current.own = useLink().own;
  const last = useRef<{ all: readonly ScheduleRow[]; at: number; own: number }>(undefined);
  const { value } = useLoaded("schedules", async (_, signal) => {
    const [before, at, { own }] = [last.current, Date.now(), latest.current];
    if (before?.own === own && before.all.length >= PAGE && at - before.at < LIST_MS) {
      return before.all;
    }
    last.current = { all: await readAll(signal, before ? undefined : setPartial), at, own };
    return last.current.all;
  });
  return { all: value ?? partial, isPartial: value === undefined };
}

async function readAll(
  signal: AbortSignal,
  onPage: ((rows: readonly ScheduleRow[]) => void) | undefined,
): Promise<readonly ScheduleRow[]> {
  const all: ScheduleRow[] = [];
  for (let after: string | undefined; ;) {
    const path = withQuery("schedules", { limit: PAGE, after });
    const page = await get<readonly ScheduleRow[]>(path, signal);
    all.push(...page);
    const end = page.at(-1);
    if (end === undefined || page.length < PAGE) return sortedByName(all);
    onPage?.(sortedByName(all));
    after = `${end.namespace}/${idOf(end)}`;
  }
}
