import { expect, it } from "vitest";
import { lateness } from "../../src/format/times.ts";

it.each([
  ["09:00:30", 300, /^on time$/],
  ["09:04:00", 300, /^within spread$/],
  ["09:06:00", 300, /^6 ?m/],
  ["09:04:00", undefined, /^4 ?m/],
])("a run of 09:00 that starts at %s with spreadSeconds %s shows %s", (time, spread, text) => {
  const run = { origin: "schedule", lastAt: "2027-01-01T09:00Z", startedAt: `2027-01-01T${time}Z` };
  expect(lateness(run, spread)).toMatch(text);
});
