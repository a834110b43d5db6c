import { expect, it } from "vitest";
import { describePolicies } from "../../src/format/policies.ts";

it.each([
  [{}, "All missed occurrences run after"],
  [{ everySeconds: 60, concurrencyPolicy: "Queue", missed: "All" }, "All missed occurrences run"],
  [{ concurrencyPolicy: "Skip" }, "Only the oldest missed occurrence runs"],
  [{ concurrencyPolicy: "Skip", missed: "Latest" }, "Only the latest missed occurrence runs"],
  [{ concurrencyPolicy: "Supersede" }, "Only the latest missed occurrence runs"],
  [{ concurrencyPolicy: "Supersede", missed: "None" }, "Missed occurrences are skipped"],
  [{ startingDeadlineSeconds: 600 }, "All missed occurrences within the deadline run"],
  [{ startingDeadlineSeconds: 600 }, "more than 10m late does not run"],
])("a schedule with %j says %j", (fields, text) => {
  expect(describePolicies({ schedule: "* * * * *", ...fields })).toContain(text);
});
