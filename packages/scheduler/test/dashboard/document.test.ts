import { writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Scheduler } from "../../src/index.ts";
import { recipesOf, temporaryFolder, typeErrors } from "../support/examples.ts";
import { expectDashboardAt, MOUNTS, type Send } from "../support/mounts.ts";

const { Authorization: shared = "", ...shown } = recipesOf("docs/library/dashboard.md");

/** The guide's examples, and the two mounts that it describes in words. */
const frameworks: Readonly<Record<string, string>> = {
  ...shown,
  NestJS: `import { toExpress } from "@mesh/scheduler";
    import { NestFactory } from "@nestjs/core";
    import { AppModule } from "./app.module.ts";
    import { scheduler } from "./scheduler.ts";
    export const app = await NestFactory.create(AppModule);
    app.use("/jobs", toExpress(scheduler.handler));`,
  "Next.js": `import { scheduler } from "./scheduler.ts";
    export const GET = scheduler.handler;
    export const POST = scheduler.handler;`,
};

/** The project files that the examples import. */
const own = {
  "app.module.ts": `import { Module } from "@nestjs/common";
    export class AppModule {}
    Module({})(AppModule);`,
  "users.ts": `export async function userOf(cookie: string | null) {
      return cookie === null ? undefined : { isAdmin: cookie === "user=ada" };
    }`,
};

async function serve(listener: RequestListener): Promise<Send> {
  const server = createServer(listener);
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return (path, init) => fetch(`http://127.0.0.1:${port}${path}`, init);
}

/** How a request reaches what each example exports. */
const reach: Readonly<Record<string, (example: never) => Promise<Send>>> = {
  Express: ({ app }: { app: RequestListener }) => serve(app),
  async NestJS({ app }: { app: { init(): Promise<void>; getHttpAdapter(): never } }) {
    await app.init();
    return serve((app.getHttpAdapter() as { getInstance(): RequestListener }).getInstance());
  },
  async Fastify({ app }: { app: { ready(): Promise<void>; routing: RequestListener } }) {
    await app.ready();
    return serve(app.routing);
  },
  Hono: async ({ app }: { app: { request: Send } }) => app.request,
  async "Next.js"(methods: Record<string, (request: Request) => Promise<Response>>) {
    return (path, init) => {
      const handle = methods[init.method ?? "GET"] as (request: Request) => Promise<Response>;
      return handle(new Request(`http://localhost${path}`, init));
    };
  },
};

function write(folder: string, files: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(files).map(([name, code]) => {
    const file = join(folder, name);
    writeFileSync(file, code);
    return file;
  });
}

/** The guide has no example for a server without a router. */
const NODE = "node:http";
const withoutRouter = `import { toExpress } from "@mesh/scheduler";
  import { scheduler } from "./scheduler.ts";
  export const app = toExpress(scheduler.handler);`;

/** Runs an example with `path` in place of `/jobs`, and with the schedule `nightly`. */
async function mount(name: string, path: string): Promise<Send> {
  const folder = temporaryFolder();
  const shares = shared.replace('"service.db"', '":memory:"');
  const example = (frameworks[name] ?? withoutRouter)
    .replace('"/jobs"', `"${path || "/"}"`)
    .replace('"/jobs/*"', `"${path}/*"`);
  write(folder, { ...own, "scheduler.ts": shares, "a.ts": example });
  const load = (file: string) => import(/* @vite-ignore */ join(folder, file));
  const { scheduler }: { readonly scheduler: Scheduler } = await load("scheduler.ts");
  onTestFinished(() => scheduler.stop());
  await scheduler.apply({ name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "mail" } });
  const open = reach[name] ?? (({ app }: { app: RequestListener }) => serve(app));
  return open((await load("a.ts")) as never);
}

describe("the examples of the dashboard guide", () => {
  it("compile unchanged", () => {
    const folder = temporaryFolder();
    write(folder, { ...own, "scheduler.ts": shared });
    const examples = Object.values(frameworks).map((code, i) => [`example-${i}.ts`, code]);
    expect(examples.length).toBe(Object.keys(reach).length);
    expect(typeErrors(write(folder, Object.fromEntries(examples)))).toEqual([]);
  }, 120_000);

  it.each(Object.keys(reach))("%s serves the dashboard to authorized users", async (name) => {
    const send = await mount(name, "/jobs");
    expect((await send("/jobs/api/schedules", {})).status).toBe(401);
    const post = { method: "POST", headers: { "content-type": "application/json" } };
    const as = (cookie: string) => ({ headers: { ...post.headers, cookie } });
    const page = await send("/jobs/", as("user=bob"));
    expect(page.headers.get("content-security-policy")).toContain("default-src 'none'");
    expect(await page.text()).toContain('src="page.js"');
    const trigger = "/jobs/api/schedules/nightly/trigger";
    expect((await send(trigger, { ...post, ...as("user=bob") })).status).toBe(403);
    const triggered = await send(trigger, { ...post, ...as("user=ada") });
    expect(await triggered.json()).toEqual({ jobId: expect.stringMatching(/^nightly-/) });
  });
});

describe.each([...Object.keys(reach), NODE])("with %s", (name) => {
  it.each(MOUNTS)("a browser opens the dashboard at %j without the last slash", async (path) => {
    const send = await mount(name, path);
    await expectDashboardAt(path, send, "user=ada");
  });
});
