import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { createScheduler } from "@mesh/scheduler";
import { migrationSql, sqliteStore } from "@mesh/scheduler/sqlite";
import { describe, expect, it, onTestFinished } from "vitest";
import { parseDatabaseUrl } from "../../src/dashboard/database-url.ts";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const parse = (url: string) => parseDatabaseUrl(url, { folder: "/app" });

describe("the database URL", () => {
  it.each([
    ["postgres://app:s3cret@db/shop", "db:5432/shop"],
    ["postgresql://app:s3c@ret@[::1]:6432/shop.db\n", "[::1]:6432/shop.db"],
    ["postgres://db/shop?password=s3c@ret&port=6432", "db:6432/shop"],
    ["postgres:///shop?host=/sockets", "/sockets:5432/shop"],
    ["postgres://app:s3cret@/shop?host=/sockets", "/sockets:5432/shop"],
    ["postgres://%2Fsockets/shop", "/sockets:5432/shop"],
  ])("%j is shown as %s", (url, label) => {
    expect(parse(url)).toMatchObject({ label, schema: "mesh" });
  });

  it.each([
    ["jobs.db", "/app/jobs.db"],
    ["data/jobs", "/app/data/jobs"],
    ["../a@b/jobs", "/a@b/jobs"],
    ["sqlite://jobs", "/app/jobs"],
    ["sqlite:///data/jobs", "/data/jobs"],
    ["file:./dev.db", "/app/dev.db"],
    ["file:///my%20data/jobs", "/my data/jobs"],
  ])("%j is the file %s", (url, file) => {
    expect(parse(url)).toEqual({ kind: "sqlite", file });
  });

  it.each([
    [" ", "is missing"],
    [":memory:", "names no file"],
    ["file:jobs.db?key=s3cret", "has parameters"],
    ["file://app:s3cret@db/jobs", "is malformed"],
    ["app:s3cret@db/shop", "must start with postgres://"],
    ["mysql://app:s3cret@db/shop", "must start with postgres://"],
    ["host=db password=s3cret", "must start with postgres://"],
    ["postgres://", "has no host"],
    ["postgres://app:s3cret@/shop", "has no host"],
    ["postgres://app:s3cret@db", "has no database"],
    ["postgres://db:0/shop", "has an invalid port"],
    ["postgres://app:s3cret#@db/shop", "is malformed"],
    ["postgres://app:12/s3cret@db/shop", "is malformed"],
    ["postgres://app:a@s3cret/b?c@db/shop", "is malformed"],
  ])("%j %s", (url, problem) => {
    expect(() => parse(url)).toThrow(problem);
    expect(() => parse(url)).not.toThrow("s3cret");
  });
});

describe("mesh dashboard", () => {
  const url = "postgres://app:s3cret@db/shop";

  it.each([
    [[], "pass --database-url, or set MESH_DATABASE_URL"],
    [["--database-url", "jobs.db", "--schema", "shop"], "--schema does not apply"],
    [["--server", url], "--server does not apply"],
    [["--database-url", url, "--token", "my s3cret"], "token is empty or malformed"],
    [["--database-url", url, "--token", ""], "token is empty or malformed"],
    [["--context", "live"], "--context does not apply"],
    [["-n", "shop"], "covers all namespaces"],
    [["--port", "65536"], "--port"],
    [["--port", url], "--port"],
    [[`--databse-url=${url}`], "unknown option '--databse-url=postgres://…'"],
    [[url], "too many arguments"],
  ])("refuses %j without printing the password", async (flags, text) => {
    const { exitCode, err } = await mesh(["dashboard", ...flags]);
    expect([exitCode, err]).toEqual([2, expect.stringContaining(text)]);
    expect(err).not.toContain("s3cret");
  });

  it("completes only the flags that apply", async () => {
    const { out } = await mesh(["complete", "--", "dashboard", "--"]);
    expect(out.match(/^\S+/gm)?.join(" ")).toBe(
      "--database-url --schema --port --read-only --redact --show --help --output",
    );
  });
});

describe("mesh dashboard on a SQLite file", () => {
  function newFolder(): string {
    const { path, remove } = temporaryFolder();
    onTestFinished(remove);
    return path;
  }
  const withSql = (sql: string) => (file: string) => {
    const database = new DatabaseSync(file);
    database.exec(`begin; ${sql}; commit`);
    database.close();
  };
  const flags = ["dashboard", "--database-url", "jobs.db", "--port", "0"];

  it.each<[string, (file: string) => unknown]>([
    ["does not exist", () => undefined],
    ["it is not a file", (file) => mkdirSync(file)],
    ["it is not a SQLite database", (file) => writeFileSync(file, "text ".repeat(200))],
    ["has no Mesh tables", (file) => writeFileSync(file, "")],
    ["has no Mesh tables", withSql("create table orders (id)")],
    ["a fleet server", withSql("create table mesh_jobs (id); create table mesh_fleet_steps (id)")],
  ])("says %j, and leaves the folder as it is (%#)", async (text, create) => {
    const workingDirectory = newFolder();
    create(join(workingDirectory, "jobs.db"));
    const contents = () =>
      readdirSync(workingDirectory, { withFileTypes: true }).map(
        (entry) => entry.isFile() && readFileSync(join(workingDirectory, entry.name)),
      );
    const before = contents();
    const { exitCode, err } = await mesh(flags, { workingDirectory });
    expect([exitCode, err]).toEqual([1, expect.stringContaining(text)]);
    expect(contents()).toEqual(before);
  });

  it.each([
    ["an older release", "delete from mesh_steps where step > 3"],
    ["a newer release", "insert into mesh_steps values (1000)"],
  ])("refuses the tables of %s", async (text, sql) => {
    const workingDirectory = newFolder();
    withSql(migrationSql() + sql)(join(workingDirectory, "jobs.db"));
    const { exitCode, err } = await mesh(flags, { workingDirectory });
    expect([exitCode, err]).toEqual([1, expect.stringContaining(text)]);
  });

  it.each([
    [[], 200, "cancelled"],
    [["--read-only"], 403, "pending"],
  ])(
    "with %j shows a Job, and responds to its cancellation with %i",
    async (more, code, status) => {
      const file = join(newFolder(), "jobs.db");
      const service = createScheduler({ store: sqliteStore(file, { driver: DatabaseSync }) });
      await service.enqueue({ work: "mail", id: "first" });
      await service.stop();
      const { promise: line, resolve: printed } = Promise.withResolvers<string>();
      const responses = line.then(async (text) => {
        const { url, database, token } = JSON.parse(text);
        const job = `${url}api/jobs/first`;
        const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
        const cancelled = await fetch(`${job}/cancel`, { method: "POST", headers, body: "{}" });
        return [database, cancelled.status, await (await fetch(job, { headers })).text()];
      });
      const { exitCode } = await mesh(["-o", "json", ...flags, "--database-url", file, ...more], {
        terminal: { colour: false, out: printed, err: printed },
        stopAsked: () => responses.then(() => "SIGINT"),
      });
      expect(await responses).toEqual([
        file,
        code,
        expect.stringContaining(`"status":"${status}"`),
      ]);
      expect(exitCode).toBe(0);
    },
  );

  it.each<[string, string[], Record<string, string>]>([
    ["a new token", [], { MESH_TOKEN: "mine" }],
    ["the token of --token", ["--token", "mine"], { MESH_DASHBOARD_TOKEN: "other" }],
    ["the token of its variable", [], { MESH_DASHBOARD_TOKEN: "mine" }],
  ])("needs %s, and hides credentials", async (title, more, env) => {
    const file = join(newFolder(), "jobs.db");
    const service = createScheduler({ store: sqliteStore(file, { driver: DatabaseSync }) });
    await service.enqueue({ work: "pay", id: "a", input: { password: "s3cret", token: "ETH" } });
    await service.stop();
    const { promise: line, resolve: printed } = Promise.withResolvers<string>();
    const responses = line.then(async (text) => {
      const link = new URL(text.replace(/^dashboard:? +/, ""));
      const token = link.searchParams.get("token") ?? "mine";
      const get = (query: string) => fetch(new URL(`api/jobs/a${query}`, link));
      const refused = await Promise.all(["", "?token=", "?token=other"].map(get));
      const { input } = Object(await (await get(`?token=${token}`)).json());
      return [link.search, refused.map(({ status }) => status), input];
    });
    await mesh([...flags, "--database-url", file, "--show", "token", ...more], {
      env,
      terminal: { colour: false, out: printed, err: printed },
      stopAsked: () => responses.then(() => "SIGINT"),
    });
    expect(await responses).toEqual([
      title === "a new token" ? expect.stringMatching(/^\?token=[\da-f]{48}$/) : "",
      [401, 401, 401],
      { password: "[redacted]", token: "ETH" },
    ]);
  });

  it("hides the service's redacted fields, and its own only while it runs", async () => {
    const file = join(newFolder(), "jobs.db");
    const service = createScheduler({ store: sqliteStore(file), redact: ["iban"] });
    await service.enqueue({ work: "pay", id: "a", input: { iban: "DE-17", name: "Ada" } });
    await service.stop();
    const shown = async (...more: string[]) => {
      const { promise: line, resolve: printed } = Promise.withResolvers<string>();
      const job = line.then(async (text) => {
        const { url, token } = JSON.parse(text);
        return Object(await (await fetch(`${url}api/jobs/a?token=${token}`)).json());
      });
      await mesh(["-o", "json", ...flags, "--database-url", file, ...more], {
        terminal: { colour: false, out: printed, err: printed },
        stopAsked: () => job.then(() => "SIGINT"),
      });
      return (await job).input;
    };
    expect(await shown("--redact", "name")).toEqual({ iban: "[redacted]", name: "[redacted]" });
    expect(await shown()).toEqual({ iban: "[redacted]", name: "Ada" });
    expect(await shown("--show", "iban")).toEqual({ iban: "DE-17", name: "Ada" });
  });
});
