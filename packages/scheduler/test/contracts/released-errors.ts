import { expect, it } from "vitest";
import { at, workOf } from "../fixtures/531be66c/handlers.ts";
import { readStore } from "../fixtures/531be66c/read.ts";
import { eventually } from "../support/time.ts";
import { type ReleasedStore, releasedStoreContract, resumeReleased } from "./released-store.ts";

const INVOICE = "invoiced by release";

/** What must hold for the stored errors, races and calls from SQL of `531be66c/write.ts`. */
export function releasedErrorsContract(released: ReleasedStore): void {
  const hasRequests = released.kind === "postgres";
  // One checkout has its message from SQL, and the release counted it as delayed.
  const [refund, checkout] = [
    { ready: 1, delayed: 1 },
    { ready: 1, delayed: 1 },
  ];
  const requests = { ids: ["refund-7", "delayed"], uncounted: { refund, checkout } };
  releasedStoreContract(released, readStore, hasRequests ? requests : undefined);

  const setUp = () => resumeReleased(released, workOf("test"));

  it("throws a stored error again with its class and fields, and repeats no step", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    if (!hasRequests) await scheduler.send("own-error", "paid", { by: "SQL" });
    await scheduler.send("built-in-error", "paid", "yes");
    await runAt("11:30");
    expect(await outcome("own-error")).toEqual({
      isOwnClass: true,
      error: "declined ✗",
      decline: { code: "insufficient_funds", cents: 1200 },
      invoice: INVOICE,
      message: { by: "SQL" },
    });
    expect(await outcome("built-in-error")).toEqual({
      isOwnClass: true,
      error: "fetch failed",
      code: "ECONNRESET",
      invoice: INVOICE,
      message: "yes",
    });
  });

  it("keeps a caught failure of a keyed call of children", async () => {
    const { runAt, outcome } = await setUp();
    await runAt("11:40");
    expect(await outcome("regions")).toEqual(["north", "south by test"]);
    expect(await outcome("north")).toBe("failed");
  });

  it("creates a child when the unique key that it waited for is free", async () => {
    const { runAt, outcome } = await setUp();
    await runAt("11:39:59");
    expect([await outcome("remind"), await outcome("reminder")]).toEqual(["pending", undefined]);
    await runAt("11:40");
    await runAt("11:45");
    expect(await outcome("remind")).toBe("reminder by test");
  });

  it("starts a delayed step at its stored time, unless it has lost its race", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    for (const id of ["paid", "unpaid"]) await scheduler.send(id, "close", "closed");
    await runAt("11:39:59");
    expect([await outcome("paid"), await outcome("unpaid")]).toEqual([[990, "closed"], "pending"]);
    await runAt("11:40");
    expect(await outcome("unpaid")).toEqual(["cancelled by test", "closed"]);
  });

  it("keeps the pause of a RateLimitError, which has used no attempt", async () => {
    const { runAt, outcome } = await setUp();
    await runAt("11:39:59");
    expect(await outcome("refused")).toBe("pending");
    await runAt("11:40");
    expect(await outcome("refused")).toBe("attempt 1");
  });

  it("continues the cycles and dialects of its schedules", async () => {
    const { scheduler } = await setUp();
    const next = (await scheduler.schedules()).map(({ name, nextAt }) => [name, nextAt]);
    expect(Object.fromEntries(next)).toEqual({
      cloudflare: new Date("2026-03-08T09:00Z"),
      "every-fifth-day": new Date("2026-03-06T09:00+01:00"),
      fortnightly: new Date("2026-03-10T10:30+01:00"),
      spring: new Date("2026-03-16T09:00:15Z"),
    });
  });

  it.runIf(hasRequests)("makes each stored call from SQL once, in order", async () => {
    const { scheduler, connect, outcome } = await setUp();
    await Promise.all([scheduler.start(), connect().start()]);
    await eventually(() => outcome("refund-7")).toEqual([
      { to: "Žarko", cents: 12.5 },
      "first",
      "second",
    ]);
    expect(await scheduler.job("refund-7")).toMatchObject({ group: "acme" });
    const billing = { namespace: "billing" };
    expect(await scheduler.job("delayed", billing)).toMatchObject({ priority: 4 });
    expect(await scheduler.whyJob("delayed", billing)).toMatchObject({
      until: new Date(at("11:40")),
    });
  });

  it.runIf(hasRequests)("finds and cancels a Job from SQL without a worker", async () => {
    const { scheduler, outcome } = await setUp();
    expect(await outcome("refund-7")).toBe("pending");
    expect(await scheduler.cancel("delayed", { namespace: "billing" })).toBe(true);
  });
}
