import { expect, it } from "vitest";
import { type Options, parseOptions } from "../../bench/driver/options.ts";
import { PAGES } from "../../bench/pages.ts";

const parse = (line: string): Options => parseOptions(line.split(" "), {}, PAGES);

it("each page and section of the benchmark has a name of its own", () => {
  const names = PAGES.flatMap((page) => [page, ...page.sections]).map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
});

it.each([
  ["--sections index,steps", ["transactions", "manage", "dashboard", "operations", "steps"]],
  ["--workloads plain", ["backlog", "backlogs"]],
  ["--sections features --workloads plain", ["backlogs"]],
  ["--libraries dbos", ["latencies", "steps"]],
])("%s selects %j", (line, sections) => {
  expect(parse(line).sections).toEqual(sections);
});

it("only the libraries of the selected sections are needed", () => {
  expect(parse("--sections sqlite").libraries).toEqual(["mesh-sqlite", "plainjob"]);
});

it.each(["--print", "--workloads send", "--libraries mesh"])("%s rewrites no page", (line) => {
  expect(parse(line).writesPage).toBe(false);
});

it.each([
  ["--sections nothing", 'unknown name "nothing"'],
  ["--sections manage --libraries dbos", "cannot run these workloads"],
  ["--sections steps --mesh elsewhere", "do not apply to the features"],
  ["--scale 0", "is not a positive number"],
])("%s is rejected", (line, message) => {
  expect(() => parse(line)).toThrow(message);
});
