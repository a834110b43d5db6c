import { expect, it } from "vitest";
import { parseRoute, withParam } from "../../src/api/route.ts";

it.each([
  ["", "", "", {}],
  ["#/jobs/default/a%2Fb%3F", "jobs", "a/b?", {}],
  ["#/jobs/default/100%", "jobs", "100%", {}],
  ["#/jobs/default/%E0%A4%A", "jobs", "%E0%A4%A", {}],
  ["#/jobs?search=why?&work=50%", "jobs", "", { search: "why?", work: "50%" }],
  ["#/try?e=0+0+?+*+*/2", "try", "", { e: "0 0 ? * */2" }],
])("the fragment %j is parsed without loss", (hash, view, name, query) => {
  const route = parseRoute(hash);
  expect([route.view, route.name, Object.fromEntries(route.params)]).toEqual([view, name, query]);
});

it.each([
  ["b", "range=day&search=b"],
  ["", "range=day"],
])("setting a parameter to %j keeps the others, and the original", (value, query) => {
  const params = new URLSearchParams("range=day&search=a");
  expect(`${withParam(params, "search", value)}`).toBe(query);
  expect(params.get("search")).toBe("a");
});
