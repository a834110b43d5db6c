import type { Verdict } from "./laws.ts";

// A law that excuses every case cannot fail, so a run of a whole cycle of seeds checks this too.

/** The least number of cases that a cycle must judge. A law that is not listed needs one. */
const MINIMUMS: Readonly<Record<string, number>> = {
  "progress: enqueue": 300,
  "progress: retry": 5,
  "progress: snooze": 3,
  "progress: wake-up": 5,
  "progress: after a fault": 5,
  children: 1,
  "children: retried": 5,
  overtaking: 50,
  priorities: 50,
  turns: 50,
  refusals: 10,
  "quiet: idle in a rotation": 10,
  "quiet: idle alone": 10,
  "quiet: stream in a rotation": 2,
  "quiet: stream alone": 2,
};

/** Says which of these laws have judged too few cases in the runs with these verdicts. */
export function shortfallsOf(
  verdicts: readonly Verdict["cases"][],
  laws: readonly string[],
): readonly string[] {
  return laws.flatMap((law) => {
    const listed = Object.keys(MINIMUMS).filter((key) => key.split(":")[0] === law);
    return (listed.length > 0 ? listed : [law]).flatMap((key) => {
      const count = verdicts.reduce((sum, cases) => sum + (cases.get(key) ?? 0), 0);
      const least = MINIMUMS[key] ?? 1;
      return count < least ? `The law "${key}" has judged ${count} cases, and needs ${least}.` : [];
    });
  });
}
