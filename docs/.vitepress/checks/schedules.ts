// Readers paste examples, so no example may have a schedule that skips or doubles a run.
import { checkSchedule, createSchedule, type ScheduleInput } from "@mesh/concurrency";
import type { Example } from "../markdown.ts";

/** Any instant will do: `checkSchedule` looks at the clock changes of the year after it. */
const now = Date.parse("2027-01-01T00:00Z");
/** An example teaches the mistake if it calls `checkSchedule`, or if a comment names it. */
const TEACHES = /\bcheckSchedule\(|(\/\/|#) .*at a clock change/;

/** Finds the schedules that are written as literals, in JavaScript, JSON or YAML. */
export function scheduleProblems(examples: readonly Example[]): string[] {
  return examples
    .filter(({ code }) => !TEACHES.test(code))
    .flatMap(({ path, line, code }) =>
      [...code.matchAll(/\bschedule"?: /g)].flatMap(({ index }) => {
        const fields = objectAround(code, index);
        const [schedule, timezone, dst, dialect] = ["schedule", "timezone", "dst", "dialect"].map(
          (name) => literalOf(fields, name),
        );
        const spec = { name: "example", schedule, timezone, dst, dialect } as ScheduleInput;
        if (!skipsOrDoubles(spec)) return [];
        return [
          `${path}:${line + code.slice(0, index).split("\n").length}: ` +
            `"${schedule}" skips or doubles a run in ${timezone}; choose another time, ` +
            'set dst to Once, or say in a comment that it does so "at a clock change"',
        ];
      }),
    );
}

function skipsOrDoubles(spec: ScheduleInput): boolean {
  const isAffected = checkSchedule(spec, { now }).some(({ code }) => code.endsWith("clock-change"));
  // The warning also comes with `dst: "Once"`, which is the default of most dialects.
  return isAffected && createSchedule(spec, { uid: "example", now }).spec.dst !== "Once";
}

/** The text between the braces that enclose `index`, or else its YAML document. */
function objectAround(code: string, index: number): string {
  const opened: number[] = [];
  for (const { 0: brace, index: at } of code.matchAll(/[{}]/g)) {
    if (brace === "{") opened.push(at);
    const start = brace === "}" ? opened.pop() : undefined;
    if (start !== undefined && start < index && index < at) return code.slice(start, at);
  }
  const end = code.indexOf("\n---", index);
  return code.slice(code.lastIndexOf("\n---", index) + 1, end < 0 ? undefined : end);
}

function literalOf(fields: string, name: string): string | undefined {
  const match = new RegExp(`\\b${name}"?: (?:"(.*?)"|'(.*?)'|(.*?)(?: +#.*)?$)`, "m").exec(fields);
  return match?.[1] ?? match?.[2] ?? match?.[3];
}
