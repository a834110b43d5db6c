import type { ScheduleRow } from "@mesh/views";
import { useEffect, useRef, useState } from "preact/hooks";
import { get, useLink } from "./connection.ts";
import { idOf, sortedByName } from "./schedule-names.ts";

const PAGE = 1_000;
/** How often a long list is read anew: what happens to its schedules comes at once. */
const LIST_MS = 30_000;

export interface Listed {
  readonly all?: readonly ScheduleRow[] | undefined;
  /** Set while the first read has pages left. */
  readonly isPartial?: boolean | undefined;
  readonly error?: Error | undefined;
}

/** All schedules, page by page; the first page is there at once. */
export function useSchedules(): Listed {
  const [listed, set] = useState<Listed>({});
  const { version, own } = useLink();
  const last = useRef({ at: 0, own });
  useEffect(() => {
    const isShort = (listed.all?.length ?? 0) < PAGE;
    const isNew = !isShort && Date.now() - last.current.at < LIST_MS;
    if (document.hidden || (isNew && last.current.own === own)) return;
    last.current = { at: Date.now(), own };
    const read = async (): Promise<void> => {
      const all: ScheduleRow[] = [];
      for (let after = ""; ; ) {
        const query = new URLSearchParams({ limit: `${PAGE}`, ...(after === "" ? {} : { after }) });
        const page = await get<readonly ScheduleRow[]>(`schedules?${query}`);
        all.push(...page);
        const end = page.at(-1);
        if (end === undefined || page.length < PAGE) return set({ all: sortedByName(all) });
        // The first time, what is known is shown at once.
        set((before) =>
          (before.all?.length ?? 0) >= all.length
            ? before
            : { all: sortedByName(all), isPartial: true },
        );
        after = `${end.namespace}/${idOf(end)}`;
      }
    };
    read().catch((error: Error) => {
      last.current = { at: 0, own };
      set((before) => ({ ...before, error }));
    });
  }, [version, own]);
  return listed;
}
