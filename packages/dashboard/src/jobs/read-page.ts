import type { JobLink, JobList, JobRow } from "@mesh/views";

export const PAGE_SIZE = 50;
/** A search asks the user before it sends more requests than this. */
export const REQUESTS_PER_ROUND = 60;

export const keyOf = ({ namespace, id }: JobLink): string => `${namespace}/${id}`;

export interface PageSource {
  readonly cursor: string | undefined;
  readonly rounds: number;
  readonly read: (query: { cursor: string | undefined; limit: number }) => Promise<JobList>;
  /** Called with what has been found so far, before each further request. */
  readonly onPartial: (page: JobList) => void;
}

/** Fills one page, continuing a search where the server stopped at its bound. */
export async function readPage({ cursor, rounds, read, onPartial }: PageSource): Promise<JobList> {
  // An exact id match comes first, so it must not repeat at its place in time.
  const rows = new Map<string, JobRow>();
  let page: JobList = { items: [], cursor };
  for (let request = 0; request < rounds * REQUESTS_PER_ROUND; request += 1) {
    if (request > 0) onPartial(page);
    const response = await read({ cursor: page.cursor, limit: PAGE_SIZE - rows.size });
    for (const row of response.items) rows.set(keyOf(row), row);
    page = { ...response, items: [...rows.values()] };
    if (page.cursor === undefined || rows.size >= PAGE_SIZE) {
      return { items: page.items, cursor: page.cursor };
    }
    if (page.searchedBackTo === undefined) break;
  }
  return page;
}
