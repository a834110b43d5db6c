import { expect, it } from "vitest";
import { freshnessOf } from "../../src/api/data.ts";

const failure = "The server is not responding.";
const away = { state: "away", since: 20, problem: failure } as const;

it.each([
  ["only the frame has data", [{ failure, asOf: 10 }, { failure }], undefined],
  ["the data is older than the outage", [{ failure, asOf: 10, hasViewData: true }], 10],
  ["some data is newer", [{ hasViewData: true }, { failure, asOf: 30, hasViewData: true }], 20],
])("during an outage since 20, if %s, a view has the right age", (_, sources, asOf) => {
  expect(freshnessOf(sources, away)).toEqual({ failure, asOf });
});
