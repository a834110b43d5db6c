import assert from "node:assert/strict";
import { it } from "node:test";
import { scheduleProblems } from "../checks/schedules.ts";
import { parsePage } from "../markdown.ts";

const placesIn = (code: string): string[] =>
  scheduleProblems(parsePage("a.md", `# A\n\`\`\`text\n${code}\n\`\`\``).codeBlocks).map(
    (problem) => problem.split(": ")[0] ?? "",
  );
const nightly = 'schedule: "30 2 * * *", timezone: "Europe/Berlin"';

it("reports a schedule that skips or doubles a run, in JavaScript, JSON and YAML", () => {
  assert.deepEqual(placesIn(`{ ${nightly}, dst: "Once" }\n{ a: {}, ${nightly} }`), ["a.md:4"]);
  assert.deepEqual(placesIn('{"timezone": "Europe/London", "schedule": "0 1 * * *"}'), ["a.md:3"]);
  const yaml = "schedule: 30 2 * * *\ntimezone: Europe/Berlin # local";
  assert.deepEqual(placesIn(`${yaml}\ndst: Once\n---\n${yaml}`), ["a.md:7"]);
});

it("accepts a schedule that runs once on every day", () => {
  assert.deepEqual(placesIn('{ schedule: "30 2 * * *" }\n{ timezone: "Europe/Berlin" }'), []);
  assert.deepEqual(placesIn('{ schedule: "30 4 * * *", timezone: "Europe/Berlin" }'), []);
  assert.deepEqual(placesIn(`{ ${nightly}, dialect: "vixie" }`), []);
});

it("accepts an example that teaches the mistake", () => {
  assert.deepEqual(placesIn(`// This runs twice at a clock change.\n{ ${nightly} }`), []);
  assert.deepEqual(placesIn(`checkSchedule({ ${nightly} })`), []);
});
