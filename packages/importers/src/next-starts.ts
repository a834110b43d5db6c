import { timetable } from "@mesh/cron";
import type { Entry, Search } from "./model/entry.ts";

/** One start: when the other program would make it, when Mesh does, and by which manifest. */
export interface NextStart {
  readonly place: string;
  readonly there?: string;
  readonly here?: string;
  readonly name?: string;
}

/** The next starts of an entry, before and after. Where nothing moved, each pair is equal. */
export function nextStarts(entry: Entry, search: Search): readonly NextStart[] {
  if (!entry.manifests.some((one) => one.kind === "CronJob" && !one.suspended)) return [];
  const there = entry.startsThere?.(search) ?? [];
  const here = startsHere(entry, search);
  const count = Math.max(there.length, here.length);
  return Array.from({ length: count }, (_, index) => {
    const [before, after] = [there[index], here[index]];
    return {
      place: entry.place,
      ...(before === undefined ? {} : { there: utcText(before) }),
      ...(after === undefined ? {} : { here: utcText(after.at), name: after.name }),
    };
  });
}

function startsHere({ manifests }: Entry, { after, limit, zones }: Search) {
  const found = manifests.flatMap((manifest) => {
    if (manifest.kind !== "CronJob") return [];
    const starts = timetable(manifest, { zones }).between(after, Date.UTC(2500, 0), limit);
    return starts.map((at) => ({ at, name: manifest.name }));
  });
  return found.sort((a, b) => a.at - b.at).slice(0, limit);
}

/** Whether Mesh is known to start something at another time than the other program did. */
export function hasMoved({ there, here }: NextStart): boolean {
  return there !== undefined && there !== here;
}

function utcText(at: number): string {
  return `${new Date(at).toISOString().slice(0, -5)}Z`;
}
