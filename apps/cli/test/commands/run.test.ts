import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import type { Surroundings } from "../../src/runtime/surroundings.ts";
import { mesh, refusingFetch } from "../support/mesh.ts";
import {
  eventually,
  registerNode,
  runNextTask,
  startTestServer,
  type TestServer,
} from "../support/server.ts";

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ leaseSeconds: 3600 });
  await registerNode(server.client, "n1");
});
afterAll(() => server.stop());

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const endNext = (exitCode: number, output?: string): Promise<string> =>
  runNextTask(server.client, { node: "n1", exitCode, ...(output ? { output } : {}) });
const specOf = async (name: string) => (await server.client.job("default", name)).state.job.spec;

/** A command line under way, with its lines, and signals that come when the test says so. */
function start(argv: readonly string[], given: Partial<Surroundings> = {}) {
  const [out, err]: [string[], string[]] = [[], []];
  let waiting: ((signal: string) => void)[] = [];
  const ended = mesh(["--server", server.url, ...argv], {
    now: Date.now,
    terminal: { colour: false, out: (line) => out.push(line), err: (line) => err.push(line) },
    stopAsked: () => new Promise((resolve) => waiting.push(resolve)),
    ...given,
  });
  return {
    out,
    err,
    exitCode: ended.then((ran) => ran.exitCode),
    line: (text: string) =>
      eventually(async () => [...out, ...err].find((line) => line.includes(text))),
    async signal(name: string) {
      await eventually(async () => waiting[0]);
      const listeners = waiting;
      waiting = [];
      for (const one of listeners) one(name);
    },
  };
}

/** Has the node start its next task, and leaves it at work. */
async function startNext({ client } = server): Promise<string> {
  const { taskId } = await eventually(async () =>
    (await client.poll({ node: "n1" })).tasks.find((one) => one.desiredStatus === "running"),
  );
  await reportTask(taskId, { status: "running" }, client);
  return taskId;
}

function reportTask(
  taskId: string,
  report: { status: "running" } | { status: "stopped"; exitCode: number },
  client = server.client,
) {
  const id = `${taskId}/${report.status}`;
  const reports = [{ kind: "task", id, at: Date.now(), taskId, report }] as const;
  return client.report({ node: "n1", reports: [...reports] });
}

describe("mesh run", () => {
  it("prints the output alone on standard output, and ends with the work's exit code", async () => {
    const running = start(["run", image, "--name", "seven", "--", "report", "-n", "5"]);
    await endNext(7, "one\ntwo");
    expect(await running.exitCode).toBe(7);
    expect(running.out).toEqual(["one", "two"]);
    expect(running.err).toEqual(["job/seven created", "error: job/seven ended with exit code 7"]);
    expect((await specOf("seven")).command).toEqual(["report", "-n", "5"]);
  });

  it("writes the whole lines of a chunk at once, and joins lines across chunks", async () => {
    const running = start(["run", image, "--name", "flood"]);
    const of = await startNext();
    const texts = ["a\r\n\nb\r", "\n", "c", "d\ne\r\r\n\u001b\nf"];
    const pieces = texts.map((text, number) => ({ of, number, at: Date.now(), text }));
    await server.client.sendOutput({ node: "n1", pieces });
    await reportTask(of, { status: "stopped", exitCode: 0 });
    await running.exitCode;
    expect(running.out).toEqual(["a\n", "b", "cd\ne␍\n␛", "f"]);
  });

  it("acts on a second signal that arrives during the request to cancel", async () => {
    const signalling: typeof fetch = async (url, init) => {
      if (String(url).includes("/cancel")) await running.signal("SIGTERM");
      return fetch(url, init);
    };
    const running = start(["run", image, "--name", "hasty"], { fetch: signalling });
    const taskId = await startNext();
    await running.signal("SIGTERM");
    await running.line("is being stopped");
    expect((await server.client.job("default", "hasty")).state.job.status).toBe("cancelled");
    await reportTask(taskId, { status: "stopped", exitCode: 143 });
  });

  it("cancels the work once nobody reads what it prints, as after `| head -1`", async () => {
    const program = join(import.meta.dirname, "../../bin/mesh.js");
    const line = [program, "run", image, "--name", "unread", "--server", server.url];
    const child = spawn(process.execPath, line, { stdio: ["ignore", "pipe", "ignore"] });
    const ended = once(child, "exit");
    const taskId = await startNext();
    child.stdout.destroy();
    const piece = { of: taskId, number: 0, at: Date.now(), text: "one\n" };
    await server.client.sendOutput({ node: "n1", pieces: [piece] });
    const job = async () => (await server.client.job("default", "unread")).state.job;
    await eventually(async () => ((await job()).status === "cancelled" ? true : undefined));
    await reportTask(taskId, { status: "stopped", exitCode: 143 });
    expect((await ended)[0]).toBe(125);
  });

  it("follows the next attempt, and reports that there is one", async () => {
    const running = start(["run", image, "--name", "again", "--retries", "1"]);
    await endNext(3, "no luck\n");
    await endNext(0, "done\n");
    expect(await running.exitCode).toBe(0);
    expect(running.out).toEqual(["no luck", "done"]);
    const message = "job/again: attempt 1 ended with exit code 3; attempt 2 follows";
    expect(running.err).toEqual(["job/again created", message]);
  });

  it("gives a Job what its options set, and a name from its image", async () => {
    const line =
      "run -d -e A=1=2 --env HOME --cpus 1.5 -m 64Mi --backoff-limit 2 --deadline 2h " +
      "--attempt-deadline 90 --secret token/key --secret all -v data:/data:ro " +
      "--on zone=ams --on disk!=slow";
    const env = { HOME: "/home/me" };
    const ran = await mesh([...line.split(" "), image, "--server", server.url], { env });
    expect(ran).toMatchObject({ exitCode: 0, err: "" });
    expect(ran.out).toMatch(/^busybox-[0-9a-f]{6}$/);
    expect(await specOf(ran.out)).toEqual({
      name: ran.out,
      image,
      backoffLimit: 2,
      resources: { cpu: "1.5", memory: "64Mi" },
      activeDeadlineSeconds: 7200,
      attemptDeadlineSeconds: 90,
      environment: { A: "1=2", HOME: "/home/me" },
      secrets: [{ name: "token", key: "key" }, { name: "all" }],
      volumeClaims: [{ claim: "data", target: "/data", readOnly: true }],
      placement: [
        { key: "zone", operator: "equals", value: "ams" },
        { key: "disk", operator: "not_equals", value: "slow" },
      ],
    });
    await server.client.deleteJob("default", ran.out);
  });

  it("takes a manifest of one Job, which options and a command change", async () => {
    const file = "job.yaml";
    const text = `name: filed\nimage: ${image}\ncommand: [a]\nenvironment: {A: "1", B: "1"}\n`;
    writeFileSync(join(server.folder, file), text);
    const given = { workingDirectory: server.folder };
    const running = start(["run", "-f", file, "-e", "B=2", "-o", "json", "--", "b", "c"], given);
    await endNext(0, "hi\n");
    expect(await running.exitCode).toBe(0);
    expect(running.err).toEqual(["job/filed created", "hi"]);
    const { id } = (await server.client.job("default", "filed")).state.job;
    const named = { kind: "Job", name: "filed", id, namespace: "default" };
    const end = { status: "succeeded", exitCode: 0, attempts: 1 };
    expect(JSON.parse(running.out.join("\n"))).toEqual({ ...named, ...end });
    expect(await specOf("filed")).toMatchObject({
      command: ["b", "c"],
      environment: { A: "1", B: "2" },
    });
    writeFileSync(join(server.folder, file), `${text}---\n${text.replace("filed", "other")}`);
    const refused = await server.mesh(["run", "-f", file]);
    expect(refused.exitCode).toBe(2);
    expect(refused.err).toContain("job.yaml has 2 manifests; expected one Job");
  });

  it.each([
    [["run"], "no image or manifest specified"],
    [["run", "busybox", "date", "now"], "help: mesh run busybox -- date now"],
    [["run", "busybox", "sh", "-c", "date"], "options for the Job's command come after --"],
    [["run", "busybox", "-f", "x"], "either an image or -f, not both"],
    [["run", "busybox", "-e", "NONE"], "write --env NONE=VALUE, or export NONE first"],
    [["run", "busybox", "-v", "/tmp:/tmp"], "a Job cannot name a path of a machine"],
    [["run", "busybox", "--on", "ams"], '"ams" is not LABEL=VALUE'],
    [["run", "busybox", "--deadline", "soon"], '"soon" is not a valid duration'],
    [["run", "Busybox"], "must be in lower case"],
    [["run", "busybox", "--on-signal", "jump"], "Allowed choices are ask, cancel, leave."],
  ])("mesh %j: exit code 2, and nothing is made", async (argv, text) => {
    const before = await server.client.jobs("default");
    const ran = await server.mesh(argv);
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
    expect(ran.err).toContain(text);
    expect(await server.client.jobs("default")).toEqual(before);
  });

  it("reports what it waits for, after a moment, and has exit code 125 when cancelled", async () => {
    const running = start(["run", image, "--name", "far", "--on", "zone=moon"]);
    await running.line("job/far: not assigned to a node yet: 1 node: ");
    await server.client.cancelJob("default", "far");
    expect(await running.exitCode).toBe(125);
    expect(running.err.at(-1)).toBe("error: job/far was cancelled");
  });

  it("has exit code 125 where the task never started, and where no server responds", async () => {
    const running = start(["run", image, "--name", "bare", "--secret", "nowhere"]);
    await running.line("created");
    // It is found out when a node asks for work.
    await server.client.poll({ node: "n1" });
    expect(await running.exitCode).toBe(125);
    expect(running.err.at(-1)).toMatch(
      /^error: job\/bare failed: the task never started \(.*nowhere/,
    );
    const nobody = await mesh(["run", image, "--server", "http://gone.test"], {
      fetch: refusingFetch,
    });
    expect(nobody.exitCode).toBe(125);
  });

  it("has the work's exit code also where the Job's record is not kept", async () => {
    const stdin = `name: brief\nimage: ${image}\nttlSecondsAfterFinished: 0\n`;
    const running = start(["run", "-f", "-"], { readStdin: async () => stdin });
    await endNext(9, "gone\n");
    expect(await running.exitCode).toBe(9);
    expect(running.out).toEqual(["gone"]);
  });

  it("goes on when a server is back, and leaves one that stays away", async () => {
    const running = start(["run", image, "--name", "patient"]);
    await running.line("created");
    await server.restart();
    await registerNode(server.client, "n1");
    await endNext(4, "still here\n");
    expect(await running.exitCode).toBe(4);
    expect(running.out).toEqual(["still here"]);

    let now = Date.now();
    const left = start(["run", image, "--name", "lost"], {
      now: () => now,
      async fetch(url, init) {
        if (init?.method === "POST") return fetch(url, init);
        now += 60_000;
        throw Object.assign(new Error("connect"), { code: "ECONNREFUSED" });
      },
    });
    expect(await left.exitCode).toBe(125);
    expect(left.err.join("\n")).toMatch(
      /waiting for it\n(.*\n)?error: .* for 10m; job\/lost may be/,
    );
    await server.client.deleteJob("default", "lost");
  }, 30_000);
});

describe("output that arrives after the end", () => {
  async function endAheadOfOutput({ exitCode = 0, output = "", run = startNext() } = {}) {
    const [of, report] = [await run, { status: "stopped", exitCode } as const];
    await server.client.report({
      node: "n1",
      reports: [{ kind: "task", id: `${of}/end`, at: Date.now(), taskId: of, report, output }],
      pendingOutput: [{ of, number: 0 }],
    });
    return of;
  }

  it("is printed", async () => {
    const running = start(["run", image, "--name", "late"]);
    const of = await endAheadOfOutput();
    await Promise.race([running.exitCode, running.line("waiting for the rest")]);
    const pieces = [{ of, number: 0, at: Date.now(), text: "last\n" }];
    await server.client.sendOutput({ node: "n1", pieces });
    expect([await running.exitCode, running.out]).toEqual([0, ["last"]]);
    expect(running.err.join()).not.toContain("incomplete");
  });

  it("is not waited for after a signal, which cancels nothing", async () => {
    const running = start(["run", image, "--name", "hurried"]);
    await endAheadOfOutput();
    await running.line("waiting for the rest");
    await running.signal("SIGTERM");
    expect(await running.exitCode).toBe(0);
    expect(running.err.slice(2)).toEqual([expect.stringContaining("the output is incomplete")]);
  });

  it("of an earlier attempt is not waited for after a signal, once the Job has ended", async () => {
    let hasSeenEnd = false;
    const watching: typeof fetch = async (url, init) => {
      const response = await fetch(url, init);
      const text = await response.text();
      hasSeenEnd ||= text.includes('"succeeded"');
      return new Response(text, response);
    };
    const running = start(["run", image, "--name", "again", "--retries", "1"], { fetch: watching });
    await endAheadOfOutput({ exitCode: 1 });
    await running.line("waiting for the rest");
    await endNext(0, "second\n");
    await expect.poll(() => hasSeenEnd).toBe(true);
    await running.signal("SIGTERM");
    expect([await running.exitCode, running.out]).toEqual([0, ["second"]]);
    expect(running.err.join()).not.toContain("cancelling");
  });

  it("of a cancelled Job is not waited for after a second signal", async () => {
    const running = start(["run", image, "--name", "twice"]);
    const run = Promise.resolve(await startNext());
    await running.signal("SIGTERM");
    const status = async () => (await server.client.job("default", "twice")).state.job.status;
    await expect.poll(status).toBe("cancelled");
    await endAheadOfOutput({ exitCode: 143, run });
    await running.line("waiting for the rest");
    await running.signal("SIGTERM");
    expect(await running.exitCode).toBe(125);
    expect(running.err.join()).toMatch(/the output is incomplete.*was cancelled/);
  });

  it("does not use up a signal once it has arrived", async () => {
    const running = start(["run", image, "--name", "caught-up", "--retries", "1"]);
    const of = await endAheadOfOutput({ exitCode: 1 });
    await running.line("waiting for the rest");
    const pieces = [{ of, number: 0, at: Date.now(), text: "late\n" }];
    await server.client.sendOutput({ node: "n1", pieces });
    await running.line("attempt 2 follows");
    const second = await startNext();
    await running.signal("SIGTERM");
    await running.line("cancelling");
    await running.signal("SIGTERM");
    await running.line("is being stopped");
    await reportTask(second, { status: "stopped", exitCode: 143 });
    expect(await running.exitCode).toBe(125);
  });

  it("is represented by the last lines that came with the result", async () => {
    await start(["run", "-d", image, "--name", "stranded"]).exitCode;
    await endAheadOfOutput({ output: `${"step\n".repeat(50)}fatal: disk full\n` });
    const logs = start(["logs", "stranded"]);
    await logs.exitCode;
    expect(logs.out).toEqual([]);
    const note = ["the output ends with:", ...Array(9).fill("  step"), "  fatal: disk full"];
    expect(logs.err).toEqual([expect.stringContaining("the output is incomplete"), ...note]);
    const json = start(["logs", "stranded", "-o", "json"]);
    await json.exitCode;
    expect(JSON.parse(json.out.join(""))).toEqual({ output: "", isIncomplete: true });
  });

  it("gets a warning if the node is lost", async () => {
    const own = await startTestServer({ disconnectToleranceSeconds: 2 });
    onTestFinished(own.stop);
    await registerNode(own.client, "n1");
    const status = { generation: 0, applied: true, current: true, problems: [] };
    const heartbeats = setInterval(() => void own.client.heartbeat({ node: "n1", status }), 200);
    const running = own.mesh(["run", image, "--name", "cut-off", "--retries", "0"]);
    await startNext(own).finally(() => clearInterval(heartbeats));
    const warning = "warning: the node was lost, so the output may be incomplete";
    expect((await running).err).toContain(warning);
    expect((await own.mesh(["logs", "cut-off"])).err).toBe(warning);
  });

  it("gets a warning if it does not come, also from mesh logs", async () => {
    // The server answers each long poll early, and by the CLI's clock it takes a minute.
    let polls = 0;
    const early: typeof fetch = (url, init) => {
      const isWaiting = running.err.join().includes("waiting for the rest");
      if (!isWaiting || !String(url).includes("waitSeconds=20")) return fetch(url, init);
      polls += 1;
      return fetch(String(url).replace("waitSeconds=20", "waitSeconds=0"), init);
    };
    const now = () => Date.now() + polls * 60_000;
    const running = start(["run", image, "--name", "never"], { fetch: early, now });
    await endAheadOfOutput();
    expect([await running.exitCode, polls]).toEqual([0, 5]);
    expect(running.err.at(-1)).toContain("the output is incomplete");
    const logs = start(["logs", "never"]);
    await logs.exitCode;
    expect(logs.err).toEqual([running.err.at(-1)]);
  });
});

describe("mesh run and signals", () => {
  it("without a terminal: the work is cancelled, and its last words are printed", async () => {
    const running = start(["run", image, "--name", "stopped"]);
    const taskId = await startNext();
    await running.signal("SIGTERM");
    await running.line("cancelling job/stopped");
    await eventually(async () => {
      const { tasks } = await server.client.poll({ node: "n1" });
      return tasks.find((one) => one.taskId === taskId && one.desiredStatus === "removed");
    });
    const pieces = [{ of: taskId, number: 0, at: Date.now(), text: "bye\n" }];
    await server.client.sendOutput({ node: "n1", pieces });
    await reportTask(taskId, { status: "stopped", exitCode: 143 });
    expect(await running.exitCode).toBe(125);
    expect(running.out).toEqual(["bye"]);
    expect(running.err.at(-1)).toBe("error: job/stopped was cancelled");
  });

  it("at a terminal: Ctrl-C asks, and the work goes on, is cancelled or left", async () => {
    const replies = ["what?", "w", "l"];
    const asked: string[] = [];
    const ask = async (question: string) => {
      asked.push(question.trim());
      return replies.shift();
    };
    const running = start(["run", image, "--name", "asked"], { ask });
    const taskId = await startNext();
    await running.signal("SIGINT");
    await eventually(async () => asked[1]);
    await running.signal("SIGINT");
    expect(await running.exitCode).toBe(125);
    expect(asked).toHaveLength(3);
    expect(asked[0]).toMatch(/^job\/asked has not ended\. \(c\)ancel it, /);
    expect(asked[1]).toMatch(/^"what\?" is not an option. Type c, l or w: /);
    expect(running.err.slice(-2)).toEqual([
      "error: job/asked is left running",
      `help: follow it again with mesh logs -f job asked --server ${server.url}`,
    ]);
    expect((await server.client.job("default", "asked")).state.job.status).toBe("running");
    await reportTask(taskId, { status: "stopped", exitCode: 143 });
  });

  it("work that ends while the question stands: it is taken back, and the exit code is the work's", async () => {
    let isBack = false;
    const ask: Surroundings["ask"] = (_, { signal } = {}) =>
      new Promise(() => signal?.addEventListener("abort", () => (isBack = true)));
    const running = start(["run", image, "--name", "over", "--retries", "1"], { ask });
    await running.line("created");
    await running.signal("SIGINT");
    await endNext(3, "no luck\n");
    await endNext(7, "bye\n");
    expect(await running.exitCode).toBe(7);
    expect(isBack).toBe(true);
    expect(running.out).toEqual(["no luck", "bye"]);
    expect(running.err).toEqual([
      "job/over created",
      "\njob/over has ended",
      "job/over: attempt 1 ended with exit code 3; attempt 2 follows",
      "error: job/over ended with exit code 7, the last of 2 attempts",
    ]);
  });

  it("a second Ctrl-C while asked leaves the work running, and takes the question back", async () => {
    let isBack = false;
    const ask: Surroundings["ask"] = (_, { signal } = {}) =>
      new Promise(() => signal?.addEventListener("abort", () => (isBack = true)));
    const running = start(["run", image, "--name", "twice"], { ask });
    const taskId = await startNext();
    await running.signal("SIGINT");
    await running.signal("SIGINT");
    expect(await running.exitCode).toBe(125);
    expect(isBack).toBe(true);
    expect((await server.client.job("default", "twice")).state.job.status).toBe("running");
    await reportTask(taskId, { status: "stopped", exitCode: 143 });
  });

  it("reports that the work may start if it is stopped before the server has responded", async () => {
    const hanging = (() => new Promise(() => undefined)) as typeof fetch;
    const running = start(["run", image, "--name", "unknown"], { fetch: hanging });
    await running.signal("SIGTERM");
    await running.signal("SIGTERM");
    expect(await running.exitCode).toBe(125);
    expect(running.err[0]).toContain("the Job may still start");
  });
});

describe("mesh trigger --wait", () => {
  it("ends with the exit code of the run that it starts", async () => {
    const text = `name: nightly\nschedule: "0 3 * * *"\njobTemplate: {image: "${image}"}\n`;
    await server.mesh(["apply", "-f", "-"], text);
    const running = start(["trigger", "nightly", "--id", "one", "--wait"]);
    await endNext(6, "report\n");
    expect(await running.exitCode).toBe(6);
    expect(running.out).toEqual(["report"]);
    expect(running.err[0]).toBe("cronjob/nightly triggered: job/nightly-tone");
    const named = await server.mesh(["trigger", "nightly", "--id", "one", "-o", "json"]);
    expect(JSON.parse(named.out)).toMatchObject({ name: "nightly-tone", namespace: "default" });
    expect((await server.mesh(["trigger", "none", "--wait"])).exitCode).toBe(125);
  });
});
