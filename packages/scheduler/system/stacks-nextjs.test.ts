import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { expectDashboardAt } from "../test/support/mounts.ts";
import { freshDatabase } from "./fresh-database.ts";
import { type Consumer, installPacked } from "./packed.ts";

// Builds and runs the recipe of the Next.js guide. A code block names its file in its first line.

const guide = readFileSync(new URL("../../../docs/library/nextjs.md", import.meta.url), "utf8");
const blocks = [...guide.matchAll(/^```[jt]s\n\/\/ (\S+)\n(.*?)^```$/gms)];

const NEXT = ["next", "react", "react-dom", "typescript", "@types/node", "@types/react"];
const LOOPBACK = "-H 127.0.0.1 -p 0";
const POLL = { timeout: 60_000 };
const ADMIN = { headers: { cookie: "user=ada" } };
/** Paths at which the recipe's route is mounted too. */
const MOUNTS = ["/api", "/api/jobs"];

/** A handler that returns `edition`. With the input "hold", it runs until the file "go" exists. */
const mailOf = (edition: number): string => `
  import { existsSync } from "node:fs";
  import { setTimeout } from "node:timers/promises";
  import { defineWork } from "@mesh/scheduler";

  export const mail = defineWork({
    async handler({ input, signal, attempt }) {
      if (input === "hold") {
        process.once("SIGTERM", () => console.log("signalled"));
        console.log("holding");
        while (!existsSync("go")) await setTimeout(20, null, { signal });
      }
      return { edition: ${edition}, attempt };
    },
  });`;

/** The application around the recipe. Its route and its page each enqueue a Job. */
const application = {
  "lib/users.ts": `export const isAdmin = (cookie: string | null) => cookie === "user=ada";`,
  "app/layout.tsx": `
    export default function Layout({ children }: { children: React.ReactNode }) {
      return <html><body>{children}</body></html>;
    }`,
  "app/route/route.ts": `
    import { mail } from "../../lib/mail";
    import { scheduler } from "../../lib/scheduler";

    export async function GET({ url }: Request) {
      const input = new URL(url).searchParams.get("input");
      const { id } = await scheduler.enqueue({ work: mail, input });
      return new Response("<output>" + id + "</output>");
    }`,
  "app/page/page.tsx": `
    import { connection } from "next/server";
    import { mail } from "../../lib/mail";
    import { scheduler } from "../../lib/scheduler";

    export default async function Page() {
      await connection();
      return <output>{(await scheduler.enqueue({ work: mail })).id}</output>;
    }`,
  // Keeps Next.js offline: it would ask the registry for security advisories.
  "next.config.mjs": `
    import recipe from "./recipe.config.mjs";
    export default { ...recipe, experimental: { ...recipe.experimental, agentUpgrade: false } };`,
};

let consumer: Consumer;
const at = (file: string): string => join(consumer.folder, file);

function write(file: string, code: string): void {
  mkdirSync(dirname(at(file)), { recursive: true });
  writeFileSync(at(file), code);
}

/** Runs a shell command in its own process group, which is killed after the test. */
function run(command: string, variables: NodeJS.ProcessEnv = {}) {
  const PATH = [dirname(process.execPath), at("node_modules/.bin"), process.env.PATH].join(
    delimiter,
  );
  const child = spawn("sh", ["-c", `exec env ${command}`], {
    cwd: consumer.folder,
    env: { PATH, HOME: consumer.folder, NEXT_TELEMETRY_DISABLED: "1", NO_COLOR: "1", ...variables },
    detached: true,
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  const closed = once(child, "close");
  onTestFinished(async () => {
    if (child.exitCode === null && child.signalCode === null) {
      process.kill(-(child.pid as number), "SIGKILL");
    }
    await closed;
  });
  return { child, closed, output: () => output };
}

/** Starts a server on a new database. `observer` reads that database from this process. */
async function serve(command: string) {
  const DATABASE_URL = await freshDatabase();
  const pool = new pg.Pool({ connectionString: DATABASE_URL });
  const observer = createScheduler({ store: postgresStore(pool) });
  onTestFinished(() => observer.stop().then(() => pool.end()));
  const server = run(`${command} ${LOOPBACK}`, { DATABASE_URL });
  await expect.poll(server.output, POLL).toContain("Ready");
  const [origin] = /http:\/\/127\.0\.0\.1:\d+/.exec(server.output()) ?? [];
  const get = (path: string, init?: RequestInit) =>
    fetch(`${origin}${path}`, { redirect: "manual", ...init });
  async function enqueue(path: string): Promise<string> {
    const [, id] = /<output>(.+?)<\/output>/.exec(await (await get(path)).text()) ?? [];
    if (id === undefined) throw new Error(`${path} enqueued no Job:\n${server.output()}`);
    return id;
  }
  const resultOf = async (id: string) => (await observer.waitFor(id)).result;
  return { ...server, observer, get, enqueue, resultOf };
}

describe.runIf(process.env.MESH_TEST_POSTGRES_URL)("the recipe of the Next.js guide", () => {
  beforeAll(async () => {
    consumer = await installPacked([...NEXT, "pg", "@types/pg"]);
    for (const [, file = "", code = ""] of blocks) {
      write(file.replace("next.config", "recipe.config"), code);
      for (const mount of file.startsWith("app/jobs/") ? MOUNTS : []) {
        const up = "../".repeat(mount.split("/").length + 1);
        write(file.replace("/jobs", mount), code.replace("../../../", up));
      }
    }
    for (const [file, code] of Object.entries(application)) write(file, code);
  }, 600_000);
  afterAll(() => consumer?.remove());

  function reset(): void {
    write("lib/mail.ts", mailOf(0));
    rmSync(at("go"), { force: true });
  }

  it("builds, runs Jobs, serves the dashboard, and drains on SIGTERM", async () => {
    reset();
    // The build type-checks the recipe. It has no database, so it must start no worker.
    const build = run("next build", { PGHOST: consumer.folder });
    expect(await build.closed, build.output()).toEqual([0, null]);
    expect(build.output()).not.toMatch(/warning/i);

    const withoutDatabase = run(`next start ${LOOPBACK}`, { PGHOST: consumer.folder });
    await expect.poll(() => withoutDatabase.child.exitCode, POLL).toBe(1);

    const { child, output, observer, get, enqueue, resultOf } = await serve("next start");
    for (const path of ["/route", "/page"]) {
      expect(await resultOf(await enqueue(path))).toEqual({ edition: 0, attempt: 1 });
    }
    for (const mount of ["/jobs", ...MOUNTS]) await expectDashboardAt(mount, get, "user=ada");
    expect((await get("/jobs/api/schedules")).status).toBe(401);
    await observer.apply({ name: "yearly", schedule: "0 2 1 1 *", jobTemplate: { work: "mail" } });
    const headers = { ...ADMIN.headers, "content-type": "application/json" };
    const post = { method: "POST", headers };
    expect((await get("/jobs/api/schedules/yearly/trigger", post)).ok).toBe(true);
    expect(await observer.workers()).toHaveLength(1);

    const live = (await get("/jobs/api/live", ADMIN)).body?.getReader();
    expect(await live?.read()).toMatchObject({ done: false });
    const held = await enqueue("/route?input=hold");
    await expect.poll(output, POLL).toContain("holding");
    child.kill("SIGTERM");
    await expect.poll(output, POLL).toContain("signalled");
    const late = await enqueue("/route");
    write("go", "");
    await expect.poll(() => child.exitCode, POLL).toBe(0);
    // The open stream has not kept the server alive. Cancelling it rejects if the exit cut it off.
    await live?.cancel().catch(() => {});
    expect(await observer.job(held)).toMatchObject({ status: "succeeded", result: { attempt: 1 } });
    expect(await observer.job(late)).toMatchObject({ status: "pending" });
  }, 600_000);

  it("runs each edit of a handler in development, on one worker", async () => {
    reset();
    const { output, observer, get, enqueue, resultOf } = await serve("next dev");
    const held = await enqueue("/route?input=hold");
    await expect.poll(output, POLL).toContain("holding");
    expect((await get("/jobs/api/schedules", ADMIN)).status).toBe(200);

    for (const edition of [1, 2, 3, 4, 5, 6]) {
      write("lib/mail.ts", mailOf(edition));
      const next = async () => resultOf(await enqueue(edition % 2 === 0 ? "/route" : "/page"));
      await expect.poll(next, POLL).toEqual({ edition, attempt: 1 });
      for (const path of ["/route", "/page"]) {
        expect(await resultOf(await enqueue(path))).toEqual({ edition, attempt: 1 });
      }
      if (edition > 1) continue;
      write("go", "");
      expect(await resultOf(held)).toEqual({ edition: 0, attempt: 1 });
    }
    await expect.poll(() => observer.workers(), POLL).toHaveLength(1);
    expect(output()).not.toMatch(/schedulers run on the same pool|error/i);
  }, 600_000);
});
