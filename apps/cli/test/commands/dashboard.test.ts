import { describe, expect, it } from "vitest";
import { parseDatabaseUrl } from "../../src/dashboard/database-url.ts";
import { mesh } from "../support/mesh.ts";

describe("the database URL", () => {
  it.each([
    ["postgres://app:s3cret@db/shop", "db:5432/shop"],
    ["postgresql://app:s3c@ret@[::1]:6432/shop.db\n", "[::1]:6432/shop.db"],
    ["postgres://db/shop?password=s3c@ret&port=6432", "db:6432/shop"],
    ["postgres:///shop?host=/sockets", "/sockets:5432/shop"],
    ["postgres://app:s3cret@/shop?host=/sockets", "/sockets:5432/shop"],
    ["postgres://%2Fsockets/shop", "/sockets:5432/shop"],
  ])("%j is shown as %s", (url, label) => {
    expect(parseDatabaseUrl(url).label).toBe(label);
  });

  it.each([
    [" ", "is missing"],
    ["jobs.db", "is a file path"],
    ["./data/jobs", "is a file path"],
    ["sqlite://jobs", "is a file path"],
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
    expect(() => parseDatabaseUrl(url)).toThrow(problem);
    expect(() => parseDatabaseUrl(url)).not.toThrow("s3cret");
  });
});

describe("mesh dashboard", () => {
  const url = "postgres://app:s3cret@db/shop";

  it.each([
    [[], "pass --database-url, or set MESH_DATABASE_URL"],
    [["--database-url", "jobs.db"], "serve scheduler.handler"],
    [["--server", url], "--server does not apply"],
    [["--token", "s3cret"], "--token does not apply"],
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
      "--database-url --schema --port --read-only --redact --help --output",
    );
  });
});
