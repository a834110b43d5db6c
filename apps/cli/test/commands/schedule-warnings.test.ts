import { safeParseManifest } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import { IMAGE, startScene } from "../support/problem-scenarios.ts";

const manifest = (fields: object, name = "report") =>
  JSON.stringify({ name, schedule: "0 9 * * *", ...fields, jobTemplate: { image: IMAGE } });
const codesIn = (text: string) =>
  Array.from(text.matchAll(/^warning\[(.*?)\]/gm), ([, code]) => code);
const berlin = (schedule: string) => ({ schedule, timezone: "Europe/Berlin" });
const CHANGE = "schedule.clock-change";

describe.each([
  ["has dst: Literal", { ...berlin("30 2 * * *"), dst: "Literal" }, [CHANGE, CHANGE], "next "],
  ["has no dst", berlin("30 2 * * *"), [], "next "],
  ["avoids the clock change", { ...berlin("30 3 * * *"), dst: "Literal" }, [], "next "],
  ["has ended", { endAt: "2020-01-01T00:00Z" }, ["timing.never"], "ended: "],
  [
    "matches only a skipped hour",
    { ...berlin("30 2 * 3 0L"), dialect: "cron-parser", dst: "Literal" },
    ["timing.never", CHANGE],
    "it never runs",
  ],
])("a schedule that %s", (_, fields, codes, line) => {
  it("gets the same warnings from validate, apply and the server, which fail --strict", async () => {
    const { cli } = await startScene();
    const text = manifest(fields);
    const validated = await cli("validate -", text);
    expect([validated.exitCode, codesIn(validated.err)]).toEqual([0, codes]);
    expect((await cli("validate --strict -", text)).exitCode > 0).toBe(codes.length > 0);
    const json = await cli("apply -f - --owner infra --dry-run -o json", text);
    const [{ warnings = [] }] = JSON.parse(json.out);
    const ofServer = warnings.map(({ code }: { code: string }) => code);
    expect(ofServer.filter((code: string) => !code.startsWith("timezone"))).toEqual(codes);
    const applied = await cli("apply -f - --owner infra", text);
    expect([applied.exitCode, codesIn(applied.err)]).toEqual([0, codes]);
    expect(applied.out).toContain(`\n  ${line}`);
  });
});

it("a refused Job stops an apply with a prune, and each command says so", async () => {
  const { cli, mesh } = await startScene();
  const job = (command: string) =>
    JSON.stringify({ name: "seed", image: IMAGE, command: [command] });
  await cli("apply -f - --owner infra", `${manifest({})}\n---\n${job("a")}`);
  await mesh.cancelJob("default", "seed");
  for (const command of ["diff", "apply --dry-run", "apply"]) {
    const { exitCode, err } = await cli(`${command} -f - --prune --owner infra`, job("b"));
    expect([exitCode, err]).toEqual([1, expect.stringContaining("nothing is applied")]);
  }
  expect(await mesh.cronJobs("default")).toHaveLength(1);
});

it("a restored CronJob's occurrences wait while all schedules are paused", async () => {
  const { cli, wait } = await startScene();
  const [keep, mail] = [manifest({}), manifest({ schedule: "* * * * *" }, "mail")];
  for (const files of [`${keep}\n---\n${mail}`, keep])
    await cli("apply -f - --prune --owner a", files);
  await wait(3);
  await cli("suspend --all");
  const { out } = await cli("diff -f - --owner a", mail);
  expect(out).toMatch(/are paused.*\n3 occurrences .* are left waiting$/);
});

it("diff names a run-once container that runs again", async () => {
  const { cli } = await startScene();
  const step = { type: "container", name: "seed", image: IMAGE, "run-once": true };
  const module = (command: string) =>
    JSON.stringify({ module: "shop", version: 1, resources: [{ ...step, command: [command] }] });
  await cli("apply -f -", module("a"));
  await cli("assign shop --node a");
  expect((await cli("diff -f -", module("b"))).out).toMatch(/\ncontainer seed runs once$/);
});

it.each([
  "CRON_TZ=Europe/Berlin 0 3 * * *",
  "*/90 * * * *",
  "0 3 L * *",
  "0 3 31 * *",
  "0 3 * * MON",
  "rate(7 minutes)",
  "0 3 * * * 2027",
])("the help for a module's schedule %s names no field that a module refuses", (schedule) => {
  const resources = [{ type: "container", name: "step", image: IMAGE, schedule }];
  const result = safeParseManifest({ module: "sync", version: 1, resources });
  const [{ help }] = (result.ok ? result.warnings : result.diagnostics) as [never];
  expect(help).toMatch(/^(?!.*(timezone|dst|everySeconds|monthlyPosition|dialect)).+$/);
});

it.each([
  [{ schedule: "H 3 * * *" }, "choose a number"],
  [{ schedule: "H 3 * * *", dialect: "cron-parser" }, "choose a number"],
  [
    { schedule: "TZ=UTC 0 3 * * *", dialect: "cron-parser" },
    "remove it: a time zone is not part of the expression",
  ],
])("the help for %j names no argument of a function", (fields, help) => {
  expect(safeParseManifest(JSON.parse(manifest(fields)))).toMatchObject({
    diagnostics: [{ help }],
  });
});
