import type { JobView } from "@mesh/protocol";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { whyText } from "../../src/describe/job.ts";
import { mesh } from "../support/mesh.ts";
import {
  eventually,
  registerNode,
  runNextTask,
  startTestServer,
  type TestServer,
  virtualClock,
} from "../support/server.ts";

const time = virtualClock(Date.UTC(2026, 9, 13, 12));
let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ now: time.now, leaseSeconds: 3600 });
  await registerNode(server.client, "n1");
});
afterAll(() => server.stop());

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const apply = async (text: string): Promise<void> => {
  expect(await server.mesh(["apply", "-f", "-"], text)).toMatchObject({ exitCode: 0, err: "" });
};
const job = (name: string, more = "") => `name: ${name}\nimage: ${image}\n${more}`;
/** Runs the next task: it starts a second after its assignment, and ends a second later. */
const endNext = (exitCode: number, output?: string): Promise<string> => {
  const passTime = () => time.goTo(time.now() + 1000);
  const printed = output === undefined ? {} : { output };
  return runNextTask(server.client, { node: "n1", exitCode, passTime, ...printed });
};
const local = /\w{3} \d{4}-\d\d-\d\d \d\d:\d\d:\d\d \+0[12]:00/;

describe("mesh describe job", () => {
  it("one line an attempt with number, node, exit code, times (J4)", async () => {
    await apply(job("flaky", "backoffLimit: 1\n"));
    const first = await endNext(3, "no luck\n");
    const second = await endNext(0, "done\n");
    const { out, exitCode } = await server.mesh(["describe", "job", "flaky"]);
    expect(exitCode).toBe(0);
    const lines = out.split("\n");
    const [titles = "", ...attempts] = lines.slice(lines.indexOf("Attempts") + 1);
    expect(titles.split(/ {2,}/).filter(Boolean)).toEqual([
      "ATTEMPT",
      "NODE",
      "STATUS",
      "EXIT",
      "REASON",
      "STARTED",
      "FINISHED",
      "TASK",
    ]);
    const cells = attempts.slice(0, 2).map((line) => line.trim().split(/ {2,}/));
    const at = (second: number) => `Tue 2026-10-13 14:00:0${second} +02:00`;
    expect(cells).toEqual([
      ["1", "n1", "stopped", "3", "-", at(1), at(2), first],
      ["2", "n1", "stopped", "0", "-", at(3), at(4), second],
    ]);
    const printed = lines.indexOf("Output of the last attempt");
    expect(lines[printed + 1]).toBe("  done");
    const happened = lines.slice(lines.indexOf("Events") + 1);
    expect(happened.length).toBeGreaterThanOrEqual(5);
    expect(happened.at(-1)).toMatch(/^ {2}\w{3} .* \+0[12]:00 {2}Job default\/flaky succeeded/);
    expect(out).toMatch(/^status +succeeded$/m);
    expect(out).toMatch(/^attempts +2\/2$/m);
  });

  it("mesh get tasks lists the attempts of all Jobs, one a line (J4)", async () => {
    const { out } = await server.mesh(["get", "tasks"]);
    const [titles = "", ...rows] = out.split("\n");
    expect(titles).toMatch(/^JOB +ATTEMPT +NODE +STATUS +EXIT +REASON +STARTED +FINISHED +TASK$/);
    const flaky = rows.filter((row) => row.startsWith("flaky "));
    expect(flaky.map((row) => row.split(/ {2,}/).slice(1, 5)).sort()).toEqual([
      ["1", "n1", "stopped", "3"],
      ["2", "n1", "stopped", "0"],
    ]);
  });

  it("mesh logs prints what an attempt printed", async () => {
    expect((await server.mesh(["logs", "job", "flaky"])).out).toBe("done");
    expect((await server.mesh(["logs", "job", "flaky", "--attempt", "1"])).out).toBe("no luck");
    const none = await server.mesh(["logs", "job", "flaky", "--attempt", "3"]);
    expect(none).toMatchObject({ exitCode: 1 });
    expect(none.err).toMatch(/^error: job\/flaky has no attempt 3\nhelp: it has 2; /);
  });

  it("mesh logs -f prints all of it while it comes, and ends with the attempt", async () => {
    const { client } = server;
    await apply(job("talker"));
    const { taskId: of } = await eventually(async () =>
      (await client.poll({ node: "n1" })).tasks.find(({ jobName }) => jobName === "talker"),
    );
    const say = (number: number, text: string, cut?: number) => {
      const piece = { of, number, at: Date.now(), text, ...(cut === undefined ? {} : { cut }) };
      return client.sendOutput({ node: "n1", pieces: [piece] });
    };
    const long = "x".repeat(5_000);
    await say(0, `first\n${long}\nhal`);
    const printed: string[] = [];
    const out = (lines: string) => printed.push(...lines.split("\n"));
    const terminal = { colour: false, out, err: () => {} };
    const following = mesh(["logs", "job", "talker", "-f", "--server", server.url], { terminal });
    await eventually(async () => printed.includes(long) || undefined);
    await say(1, "f\n");
    await say(2, "the end", 7);
    const report = { status: "stopped", exitCode: 0 } as const;
    const end = { kind: "task", id: `${of}/end`, at: Date.now(), taskId: of, report } as const;
    await client.report({ node: "n1", reports: [end] });
    expect((await following).exitCode).toBe(0);
    expect(printed).toEqual(["first", long, "half", "… 7 characters truncated …", "the end"]);
  });

  it("an earlier Job of the same name has a history of its own, and outlives the newest (J2)", async () => {
    const text = job("twice");
    for (const exitCode of [3, 0]) {
      expect(await server.mesh(["create", "-f", "-"], text)).toMatchObject({ exitCode: 0 });
      await endNext(exitCode);
    }
    const newest = await server.mesh(["describe", "job", "twice"]);
    expect(newest.out).toContain("Job default/twice succeeded after 1 attempt");
    expect(newest.out).not.toContain("exit code 3");
    const gone = await server.mesh(["delete", "job", "twice"]);
    expect(gone.out).toMatch(
      /^job\/twice deleted\n {2}an earlier Job with this name still exists, created (now|.+ ago)$/,
    );
    const earlier = await server.mesh(["describe", "job", "twice"]);
    expect(earlier.out).toContain("exit code 3");
    expect(earlier.out).not.toContain("succeeded");
    expect((await server.mesh(["delete", "job", "twice"])).out).toBe("job/twice deleted");
  });

  it("reports why a Job failed, and why one waits", async () => {
    await apply(job("hopeless"));
    await endNext(17);
    const failed = await server.mesh(["describe", "job", "hopeless"]);
    expect(failed.out).toMatch(/^why +exit code \d+$/m);
    expect(failed.out).toMatch(/^last exit +17$/m);
    await apply(job("homeless", "placement: [{key: zone, operator: equals, value: mars}]\n"));
    const waiting = await server.mesh(["describe", "job", "homeless"]);
    expect(waiting.out).toMatch(/^why +not assigned to a node yet: 1 node: 1 has no label zone$/m);
    expect((await server.mesh(["cancel", "homeless"])).out).toBe("job/homeless cancelled");
    const late = await server.mesh(["cancel", "hopeless"]);
    expect(late).toMatchObject({ exitCode: 0, out: "job/hopeless already finished: failed" });
    const ended = await server.mesh(["describe", "job", "homeless"]);
    expect(ended.out).toMatch(/^why +it was cancelled$/m);
  });

  it("shows what a Job prints without obeying it", async () => {
    await apply(job("rude"));
    await endNext(0, "\u001b[2Jgone\u0007");
    expect((await server.mesh(["logs", "job", "rude"])).out).toBe("␛[2Jgone␇");
  });

  it("what is not there: one line, exit code 1", async () => {
    for (const what of ["job", "cronjob", "module", "node"]) {
      const ran = await server.mesh(["describe", what, "nothing"]);
      expect(ran.exitCode).toBe(1);
      expect(ran.err).toMatch(/^error: there is no \S+ (default\/)?nothing$/);
    }
  });
});

describe("mesh and schedules", () => {
  it("the template's backoffLimit goes through: two attempts at most (R5, J1)", async () => {
    await apply(
      `name: report\nschedule: "0 0 1 1 *"\njobTemplate:\n  image: ${image}\n  backoffLimit: 1\n`,
    );
    const triggered = await server.mesh(["trigger", "report", "--id", "now"]);
    expect(triggered).toMatchObject({
      exitCode: 0,
      out: "cronjob/report triggered: job/report-tnow",
    });
    await endNext(1);
    await endNext(2);
    const { state } = await server.client.job("default", "report-tnow");
    expect(state.job).toMatchObject({ status: "failed", attempts: 2, lastExitCode: 2 });
    expect(state.job.spec.backoffLimit).toBe(1);
    const { out } = await server.mesh(["get", "jobs"]);
    expect(out).toMatch(/^report-tnow +failed +2\/2 +2 +report /m);
    const runs = await server.mesh(["get", "runs", "--schedule", "report"]);
    expect(runs.out).toMatch(/^cronjob\/report .* failed +2 +trigger:now +n1 +report-tnow$/m);
  });

  it("names the run that a trigger starts, also where no id is given (D10)", async () => {
    const { out } = await server.mesh(["trigger", "report"]);
    const [, name = ""] = /^cronjob\/report triggered: job\/(report-t[0-9a-f]{8})$/.exec(out) ?? [];
    expect((await server.client.job("default", name)).origin?.scheduleName).toBe("report");
    expect((await server.mesh(["cancel", name])).out).toBe(`job/${name} cancelled`);
  });

  it("get shows only what is named, and describe needs no kind where the name is clear", async () => {
    await apply(`name: other\nschedule: "0 0 1 1 *"\njobTemplate: {image: "${image}"}\n`);
    const rows = (await server.mesh(["get", "cronjobs", "report"])).out.split("\n");
    expect(rows.slice(1)).toEqual([expect.stringMatching(/^report /)]);
    for (const [what, name] of [
      ["jobs", "report-tnow"],
      ["nodes", "n1"],
    ] as const) {
      const { out } = await server.mesh(["get", what, name]);
      expect(out.split("\n").slice(1)).toEqual([expect.stringMatching(new RegExp(`^${name} `))]);
    }
    expect((await server.mesh(["get", "cronjob", "repo"])).err).toContain("did you mean report?");
    const runs = await server.mesh(["get", "runs", "report"]);
    expect(runs).toMatchObject({ exitCode: 2, err: expect.stringContaining("--schedule report") });
    const filtered = await server.mesh(["get", "jobs", "report-tnow", "--failed"]);
    expect(filtered).toMatchObject({ exitCode: 2, out: "" });
    for (const [kind, name] of [
      ["cronjob", "report"],
      ["node", "n1"],
    ] as const) {
      const { out } = await server.mesh(["describe", kind, name]);
      expect(out.length).toBeGreaterThan(100);
      expect((await server.mesh(["describe", name])).out).toBe(out);
    }
    expect((await server.mesh(["rerun", "report"])).err).toBe(
      "error: report is a CronJob; only a run can be rerun\n" +
        "help: name one of its runs: mesh get runs --schedule report",
    );
    await server.mesh(["delete", "cronjob", "other"]);
  });

  it("suspends and resumes, and reports it in the list", async () => {
    expect((await server.mesh(["suspend", "report"])).out).toBe("cronjob/report suspended");
    expect((await server.mesh(["get", "cronjobs"])).out).toMatch(
      /^report +0 0 1 1 \* +UTC +Allow +suspended/m,
    );
    const resumed = await server.mesh(["resume", "report"]);
    expect(resumed.out).toMatch(/^cronjob\/report resumed; next \d{4}-01-01T00:00:00Z$/);
  });

  it("lists the next occurrence in UTC and local time with its offset (C8)", async () => {
    const { out } = await server.mesh(["get", "cronjobs"]);
    expect(out).toMatch(/ NEXT \(UTC\) +NEXT \(Europe\/Belgrade\)$/m);
    expect(out).toMatch(/\d{4}-01-01T00:00:00Z {2}\w{3} \d{4}-01-01 01:00:00 \+01:00$/m);
    const described = await server.mesh(["describe", "cronjob", "report"]);
    expect(described.out).toMatch(/^ {2}\d{4}-01-01T00:00:00Z {2}\w{3} .* 01:00:00 \+01:00$/m);
    // No wall clock stands anywhere without Z or an offset behind it.
    const clocks = [...described.out.matchAll(/\d-\d\d[ T]\d\d:\d\d(?::\d\d)?(.{0,7})/g)];
    expect(clocks.length).toBeGreaterThan(5);
    for (const [, after] of clocks) expect(after).toMatch(/^(Z| [+-]\d\d:\d\d)/);
  });

  it("says why a run was cancelled that no node took", () => {
    const message = "no node started it within 60 s";
    const why = (task: object) =>
      whyText({ state: { job: { status: "cancelled" }, tasks: [task] } } as unknown as JobView);
    expect(why({ message })).toBe(message);
    expect(why({ message: "exit code 143", nodeId: "n1" })).toBe("it was cancelled");
  });

  it("shows a starting deadline", async () => {
    const timing = 'schedule: "0 0 1 1 *"\nstartingDeadlineSeconds: 60';
    await apply(`kind: CronJob\nname: strict\n${timing}\njobTemplate: {image: "${image}"}\n`);
    const { out } = await server.mesh(["describe", "cronjob", "strict"]);
    await server.mesh(["delete", "cronjob", "strict"]);
    expect(out).toMatch(/^start deadline +60 s$/m);
  });

  it("why reports that nothing has been decided yet, as nothing has come due", async () => {
    const { out } = await server.mesh(["why", "report"]);
    expect(out.split("\n")).toEqual([
      expect.stringMatching(
        /^cronjob\/report has no decisions yet: nothing has come due; its next occurrence is \d{4}-01-01T00:00:00Z$/,
      ),
      "  manually triggered runs are listed by: mesh get runs --schedule report",
    ]);
    const none = await server.mesh(["why", "nothing"]);
    expect(none).toMatchObject({ exitCode: 1, err: "error: there is no CronJob default/nothing" });
  });
});

describe("mesh and nodes", () => {
  it("assigns a module, shows the node's state, takes it off again", async () => {
    await apply(
      `module: kometa\nversion: 1\nresources:\n  - {type: container, name: web, image: "${image}"}\n`,
    );
    const assigned = await server.mesh(["assign", "kometa", "--node", "n1"]);
    expect(assigned.out).toBe("module/kometa assigned to n1");
    const nodes = await server.mesh(["get", "nodes"]);
    expect(nodes.out).toMatch(/^n1 +yes +no \(0 of \d+\) +simulated 1 /m);
    const module = await server.mesh(["describe", "module", "kometa"]);
    expect(module.out).toMatch(/^ {2}container +web +service$/m);
    expect(module.out).toMatch(/^ {2}n1 +no \(0 of \d+\)/m);
    const node = await server.mesh(["describe", "node", "n1"]);
    expect(node.out).toMatch(/^modules +kometa$/m);
    const off = await server.mesh(["unassign", "kometa", "--node", "n1"]);
    expect(off.out).toBe("module/kometa unassigned from n1");
  });

  it("lists events in order, each with its offset", async () => {
    const { out } = await server.mesh(["get", "events"]);
    const [titles, ...rows] = out.split("\n");
    expect(titles).toMatch(/^TIME +SUBJECT +MESSAGE$/);
    expect(rows.length).toBeGreaterThan(10);
    for (const row of rows) expect(row).toMatch(local);
  });

  it("gives every list as data with -o json", async () => {
    for (const what of ["jobs", "cronjobs", "modules", "nodes", "tasks", "runs", "events"]) {
      const { out, exitCode } = await server.mesh(["get", what, "-o", "json"]);
      expect(exitCode).toBe(0);
      expect(Array.isArray(JSON.parse(out))).toBe(true);
    }
    const one = await server.mesh(["describe", "job", "flaky", "-o", "json"]);
    expect(JSON.parse(one.out)).toMatchObject({ state: { job: { status: "succeeded" } } });
  });
});
