// A store searches the stored text, which has the hidden values too. If the Jobs that match only by
// such a value counted towards a page, its cursor would confirm a guess. So they are skipped.

import { excerpt } from "@mesh/views";
import type { JobRecord } from "../model/records.ts";
import type { Redactor } from "../runtime/context.ts";
import { mapPaced, type Paced } from "../runtime/pacing.ts";
import {
  isCutBySize,
  isUnsearched,
  type JobScan,
  type ManageStore,
  type ScannedJobs,
} from "../stores/listing.ts";
import type { Mask } from "./mask.ts";

/** The minimum size of each further scan, so that a small page does not need many scans. */
const MIN_PART = 500;

/** What `manage.scan` would return if the hidden values were not stored. Each Job is prepared. */
export async function scanMasked(
  manage: ManageStore,
  redactor: Redactor,
  query: JobScan,
): Promise<ScannedJobs> {
  const { hint, uniqueKey: _, ...unsearched } = query;
  const { limit } = query;
  const isHiddenMatch = async (job: JobRecord): Promise<boolean> =>
    hint !== undefined &&
    !isUnsearched(job, query) &&
    mayContain(job, hint) &&
    !mayContain(redactor.row(job, hint), hint) &&
    (await redactor.excerpt(job, hint)) === undefined;
  const records: JobRecord[] = [];
  for (let part = query; ;) {
    const found = await manage.scan(part);
    await redactor.prepare(found.records, "errors");
    const isHidden = await mapPaced(found.records, isHiddenMatch);
    const shown = found.records.filter((_, index) => !isHidden[index]);
    records.push(...shown.slice(0, limit - records.length));
    if (records.length === limit || isCutBySize(records)) return { records, next: records.at(-1) };
    const hasMore = found.records.length === part.limit || isCutBySize(found.records);
    if (!hasMore) return { records, next: found.next };
    // The search must end where the first scan would have.
    const end = part === query ? (await manage.tally(unsearched)).next : part.end;
    part = { ...query, after: found.next, end, limit: Math.max(limit, MIN_PART) };
  }
}

/** Whether the Job's stored text has the hint, as a store tests it. */
export const mayContain = ({ id, spec, history = "" }: JobRecord, hint = ""): boolean =>
  [id, spec, history].some((text) => text.toLowerCase().includes(hint));

/** The longest part that JSON does not escape and that every database lowercases alike. */
export function hintOf(search: string): string | undefined {
  // After a key, PostgreSQL writes a space that JavaScript does not.
  const parts = search.replace(/": ?/g, '"').match(/[\w .:@/-]+/g) ?? [];
  return parts.sort((a, b) => b.length - a.length)[0]?.toLowerCase();
}

/** Where a lower-case search matches. It may be copied from indented JSON, or need escaping. */
export function indexInJson(json: string, search: string): number | undefined {
  const lowered = json.toLowerCase();
  const spellings = [search, search.replaceAll('": ', '":'), JSON.stringify(search).slice(1, -1)];
  return spellings.map((text) => lowered.indexOf(text)).find((index) => index >= 0);
}

const EXCERPT_LENGTH = 200;
/** How much masked text is searched at a time. */
const SEARCHED_LENGTH = 4_096;

/** The masked JSON of a value around the first match of a search. It masks no more than that. */
export function* excerptIn(
  mask: Pick<Mask, "pieces">,
  value: unknown,
  search: string,
): Paced<string | undefined> {
  if (value === undefined) return undefined;
  const hint = hintOf(search) ?? "";
  const isNeeded = (text: string): boolean => hint === "" || text.toLowerCase().includes(hint);
  // JSON spells a character with at most six.
  const overlap = EXCERPT_LENGTH + 6 * search.length;
  let json = "";
  let index = search === "" ? 0 : undefined;
  for (const piece of mask.pieces(value, isNeeded)) {
    json += piece;
    if (piece === "") yield;
    if (index === undefined && json.length > overlap + SEARCHED_LENGTH) {
      index = indexInJson(json, search);
      if (index === undefined) json = json.slice(-overlap);
      yield;
    }
    if (index !== undefined && json.length > index + EXCERPT_LENGTH) break;
  }
  index ??= indexInJson(json, search);
  return index === undefined ? undefined : excerpt(json, index, EXCERPT_LENGTH);
}
