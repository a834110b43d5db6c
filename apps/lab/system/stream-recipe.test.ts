// Runs the code blocks of docs/library/streams.md: the handler in worker processes, the route in
// this process, and the page in Chromium.
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, get, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { JobHandlers, Scheduler } from "@mesh/scheduler";
import type { Page } from "playwright-core";
import { expect, it, onTestFinished } from "vitest";
import { inChromium } from "./browser.ts";
import { POLL, sharedBrowser } from "./job-pages.ts";

const guide = readFileSync(join(import.meta.dirname, "../../../docs/library/streams.md"), "utf8");
const [WORK, EVENTS, PAGE] = Array.from(
  guide.matchAll(/^```(?:ts|html)\n(.*?)^```$/gms),
  ([, code]) => code,
) as [string, string, string];

const FILES = {
  "work.ts": WORK,
  "events.ts": EVENTS,
  "users.ts": `export const mayRead = (_: unknown, job: any) => job.group !== "other";`,
  "scheduler.ts": `
    import { createScheduler } from "@mesh/scheduler";
    import { sqliteStore } from "@mesh/scheduler/sqlite";
    import { work } from "./work.ts";
    const store = sqliteStore(import.meta.dirname + "/jobs.db");
    export const scheduler = createScheduler({ store, work, onEvent() {} });`,
  // The test sends the model's tokens to the worker, and null to end the answer.
  "model.ts": `
    import { on } from "node:events";
    export async function* askModel(_: string, signal: AbortSignal) {
      const messages = on(process, "message", { signal });
      process.send?.("asked");
      for await (const [token] of messages) {
        if (token === null) return;
        yield token;
      }
    }`,
  "worker.ts": `
    import { scheduler } from "./scheduler.ts";
    process.on("SIGTERM", () => scheduler.stop({ drainSeconds: 0 }).then(() => process.exit()));
    await scheduler.start();`,
};

interface Route {
  sendEvents(id: string, request: IncomingMessage, response: ServerResponse): Promise<unknown>;
}

async function setUp() {
  const results = join(import.meta.dirname, "../.results");
  mkdirSync(results, { recursive: true });
  const folder = mkdtempSync(join(results, "streams-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [name, code] of Object.entries(FILES)) writeFileSync(join(folder, name), code);
  const load = (name: string) => import(/* @vite-ignore */ join(folder, name));
  const { scheduler }: { scheduler: Scheduler<JobHandlers> } = await load("scheduler.ts");
  const { sendEvents }: Route = await load("events.ts");
  /** The `Last-Event-ID` of each request, and the responses whose route has not returned. */
  const [cursors, open] = [[] as unknown[], new Set<ServerResponse>()];
  const server = createServer(async (request, response) => {
    const [, id] = /^\/answers\/(.*)\/events$/.exec(request.url ?? "") ?? [];
    if (id === undefined) return void response.setHeader("content-type", "text/html").end(PAGE);
    cursors.push(request.headers["last-event-id"]);
    open.add(response);
    await sendEvents(decodeURIComponent(id), request, response);
    open.delete(response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(async () => {
    server.close().closeAllConnections();
    await scheduler.stop();
  });
  return {
    scheduler,
    server,
    cursors,
    open,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** Resolves once the worker's handler waits for tokens. */
    async startWorker(): Promise<ChildProcess> {
      const worker = fork(join(folder, "worker.ts"), { execArgv: [] });
      const exited = once(worker, "exit");
      onTestFinished(async () => void (worker.kill("SIGKILL") && (await exited)));
      await once(worker, "message");
      return worker;
    },
  };
}

function say(worker: ChildProcess, ...tokens: readonly (string | null)[]): void {
  for (const token of tokens) worker.send(token as string);
}

const expectText = (page: Page, selector: string) =>
  expect.poll(() => page.locator(selector).textContent(), POLL);

inChromium("the recipe for server-sent events", () => {
  const openUrl = sharedBrowser();

  it("shows the right text after a reload, a lost connection and a deploy", async () => {
    const { scheduler, server, cursors, open, url, startWorker } = await setUp();
    await scheduler.enqueue({ work: "answer", id: "a/1", input: "Why?" });
    const { page } = await openUrl(`${url}/?id=a/1`);
    const old = await startWorker();
    say(old, "One", " two");
    await expectText(page, "#answer").toBe("> Why?\nOne two");

    await page.reload();
    say(old, " three");
    await expectText(page, "#answer").toBe("> Why?\nOne two three");
    await expect.poll(() => open.size, POLL).toBe(1);

    server.closeAllConnections();
    say(old, " four");
    await expectText(page, "#answer").toBe("> Why?\nOne two three four");
    expect(cursors).toEqual([undefined, undefined, expect.any(String)]);

    old.kill("SIGTERM");
    await once(old, "exit");
    const next = await startWorker();
    say(next, "<b>Uno</b>", "\n\ndata: dos");
    await expectText(page, "#answer").toBe("> Why?\n<b>Uno</b>\n\ndata: dos");
    say(next, " 🎉", null);
    const whole = "> Why?\n<b>Uno</b>\n\ndata: dos 🎉";
    await expectText(page, "#status").toBe("succeeded");
    await expectText(page, "#answer").toBe(whole);

    await page.reload();
    await expectText(page, "#status").toBe("succeeded");
    await expectText(page, "#answer").toBe(whole);
    // An `EventSource` that is left open reconnects after a second.
    await sleep(2_000);
    expect([cursors.length, open.size]).toEqual([4, 0]);
  });

  it("ends its responses when the scheduler stops, so that the server can close", async () => {
    const { scheduler, open, url } = await setUp();
    await scheduler.enqueue({ work: "answer", id: "a", input: "Why?" });
    const response = await fetch(`${url}/answers/a/events`);
    const isCut = expect(response.text()).rejects.toThrow();
    await scheduler.stop();
    await isCut;
    expect(open.size).toBe(0);
  });

  it("refuses an unknown Job, another user's Job and a foreign cursor", async () => {
    const { scheduler, url } = await setUp();
    for (const id of ["a", "b", "other"]) {
      await scheduler.enqueue({ work: "answer", id, input: "Why?", group: id });
      await scheduler.cancel(id);
    }
    const ask = (id: string, cursor = "") =>
      fetch(`${url}/answers/${id}/events`, { headers: { "last-event-id": cursor } });
    for (const id of ["unknown", "other", "", "%00", "x".repeat(300)])
      expect((await ask(id)).status, id).toBe(404);
    const [, ofB] = /^id: (.+)$/m.exec(await (await ask("b")).text()) ?? [];
    expect(await (await ask("b", ofB)).text()).not.toContain("unavailable");
    for (const cursor of [ofB, "nonsense"])
      expect(await (await ask("a", cursor)).text(), cursor).toContain('"status":"unavailable"');
    const { page } = await openUrl(`${url}/?id=unknown`);
    await expectText(page, "#status").toBe("unavailable");
  });

  it("buffers little for a client that does not read, and ends when it leaves", async () => {
    const { scheduler, open, url, startWorker } = await setUp();
    await scheduler.enqueue({ work: "answer", id: "a", input: "Why?" });
    say(await startWorker(), ...Array.from({ length: 500 }, () => "x".repeat(60_000)), null);
    await scheduler.waitFor("a");
    const request = get(`${url}/answers/a/events`).on("error", () => {});
    await once(request, "response");
    const [response] = open;
    await expect.poll(() => response?.writableNeedDrain, POLL).toBe(true);
    await sleep(1_000);
    expect(open.size).toBe(1);
    expect(response?.writableLength).toBeLessThan(200_000);
    request.destroy();
    await expect.poll(() => open.size, POLL).toBe(0);
  });
});
