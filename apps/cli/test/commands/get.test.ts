import { describe, expect, it, onTestFinished } from "vitest";
import { startTestServer } from "../support/server.ts";

describe("mesh get", () => {
  it("lists more than 1000 rows, and reports when a limit cuts the list", async () => {
    const { client, mesh, stop } = await startTestServer({ now: () => Date.UTC(2026, 9, 13, 12) });
    onTestFinished(stop);
    await client.createCronJob("default", {
      kind: "CronJob",
      name: "report",
      schedule: "* * * * *",
      jobTemplate: { image: "busybox:1" },
    });
    for (const day of ["2026-10-11", "2026-10-12"]) {
      await client.backfill("default", "report", { from: `${day}T00:00Z`, to: `${day}T08:59Z` });
    }
    for (const [words, rows] of [
      ["jobs", 1080],
      ["tasks", 1080],
      ["runs --limit all", 1080],
      ["runs --limit 1080", 1080],
      ["runs --limit 1001", 1001],
      ["runs", 100],
      ["jobs --limit 3", 3],
    ] as const) {
      const { out, err } = await mesh(["get", ...words.split(" "), "-o", "json"]);
      expect(JSON.parse(out).length, words).toBe(rows);
      expect(err.includes("--limit all"), words).toBe(rows < 1080);
    }
  }, 60_000);

  it("shows a CronJob's owner in a last column, as describe does in a field", async () => {
    const { client, mesh, restart, stop } = await startTestServer();
    onTestFinished(stop);
    const out = async (line: string) => (await mesh(line.split(" "))).out;
    const jobTemplate = { image: "busybox:1" };
    const yearly = { kind: "CronJob", schedule: "0 3 1 1 *", jobTemplate } as const;
    await client.applyCronJob("default", { ...yearly, name: "by-hand" });
    expect((await out("get cronjobs")) + (await out("describe by-hand"))).not.toMatch(/owner/i);
    await client.applyCronJob("default", { ...yearly, name: "dump" }, { owner: "platform-repo" });
    await restart();
    expect(await out("get cronjobs")).toMatch(/ OWNER\nby-hand .* -\ndump .* platform-repo$/);
    expect(await out("describe dump")).toMatch(/^owner +platform-repo$/m);
    expect(JSON.parse(await out("describe dump -o json")).owner).toBe("platform-repo");
    const listed: { owner?: string }[] = JSON.parse(await out("get cronjobs -o json"));
    expect(listed.map(({ owner }) => owner)).toEqual([undefined, "platform-repo"]);
  });

  it("shows a read-only token who made a change", async () => {
    const [deploy, viewer] = ["deploy-0123456789", "viewer-0123456789"];
    const { mesh, stop } = await startTestServer({
      tokens: { deploy },
      readOnlyTokens: { viewer },
    });
    onTestFinished(stop);
    const refused = await mesh(["namespace", "create", "shop", "--token", viewer]);
    expect(refused.err).toContain("the token of viewer is read-only");
    await mesh(["namespace", "create", "shop", "--token", deploy]);
    const events = async () => (await mesh(["get", "events", "--token", viewer])).out;
    await expect
      .poll(events, { timeout: 10_000 })
      .toContain("Namespace shop is created (by deploy)");
  });
});
