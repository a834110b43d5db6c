import { expect, it } from "vitest";
import type { JobContext } from "../../src/index.ts";
import { at, LARGE_INPUT, longKey, workOf } from "../fixtures/6ccc9d0e/handlers.ts";
import { readStore } from "../fixtures/6ccc9d0e/read.ts";
import { type ReleasedStore, releasedStoreContract, resumeReleased } from "./released-store.ts";

/** What must hold for the waiting and rate-limited Jobs, and the keys, of `6ccc9d0e/write.ts`. */
export function releasedReplaysContract(released: ReleasedStore): void {
  const hasRequests = released.kind === "postgres";
  releasedStoreContract(released, readStore, { ids: hasRequests ? ["second", "original"] : [] });

  const setUp = (overrides = {}) => resumeReleased(released, { ...workOf("test"), ...overrides });

  it("throws a stored error again with its response and headers", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    await scheduler.send("checkout", "paid", "yes");
    await runAt("11:30");
    expect(await outcome("checkout")).toEqual([true, "declined ✗", 402, "r-7", "yes"]);
  });

  it("resumes children, races and delayed steps at their stored times", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    const outcomes = () => Promise.all(["paid", "unpaid", "regions", "reads-nothing"].map(outcome));
    for (const id of ["paid", "unpaid"]) await scheduler.send(id, "close", "closed");
    await runAt("11:39:59");
    expect(await outcomes()).toEqual([[990, "closed"], "pending", "pending", "pending"]);
    await runAt("11:40");
    expect(await outcomes()).toEqual([
      [990, "closed"],
      ["cancelled by test", "closed"],
      ["north", "south by test"],
      ["release", "finished by test"],
    ]);
  });

  it("fails a Job that reads what JSON has lost of a step's result", async () => {
    const { scheduler, runAt } = await setUp();
    await runAt("11:40");
    const failure = { status: "failed", attempts: 1, message: expect.stringContaining("Response") };
    expect(await scheduler.job("reads-response")).toMatchObject(failure);
  });

  it("reads the length of a typed array that a step has stored", async () => {
    const { runAt, outcome } = await setUp();
    await runAt("11:40");
    expect(await outcome("reads-bytes")).toBe(2);
  });

  it("keeps a caught error after a rate limit, and repeats only the step that caused it", async () => {
    const { runAt, outcome } = await setUp();
    const ids = ["limited-by-step", "limited-by-cause", "limited-by-handler"];
    await runAt("11:39:59");
    expect(await Promise.all(ids.map(outcome))).toEqual(["pending", "pending", "pending"]);
    await runAt("11:40");
    expect(await Promise.all(ids.map(outcome))).toEqual([
      ["declined ✗", "pushed by test"],
      ["declined ✗", "pushed by test"],
      ["declined ✗", "pushed by release"],
    ]);
  });

  it("delays a Job beyond the pause after three refusals, which have used no attempt", async () => {
    const { runAt, outcome } = await setUp();
    await runAt("11:32:59");
    expect(await outcome("refused")).toBe("pending");
    await runAt("11:33");
    expect(await outcome("refused")).toBe("attempt 1");
  });

  it("counts a fourth refusal after the stored three", async () => {
    const { scheduler, runAt } = await setUp({ mail: workOf("release").mail });
    await runAt("11:33");
    expect((await scheduler.job("refused"))?.dueAt).toEqual(new Date(at("11:39")));
  });

  it("finds Jobs by their long keys, and runs a large input without maxInputBytes", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    const duplicate = await scheduler.enqueue({ work: "part", unique: longKey("a") });
    expect(duplicate).toMatchObject({ id: "unique", isNew: false });
    const debounce = { key: longKey("b"), seconds: 60 };
    const debounced = await scheduler.enqueue({ work: "measure", input: "second", debounce });
    expect(debounced.isNew).toBe(false);
    await runAt("11:40");
    expect([await outcome(debounced.id), await outcome("large")]).toEqual([6, LARGE_INPUT.length]);
  });

  it.runIf(hasRequests)("runs a call from SQL at its place in an ordered group", async () => {
    const ran: string[] = [];
    const handler = ({ runId }: JobContext) => void ran.push(runId);
    const { runAt } = await setUp({ change: { ordered: true, handler } });
    await runAt("11:30");
    expect(ran).toEqual(["first", "second", "third"]);
  });

  it.runIf(hasRequests)("makes one Job of the calls from SQL with a long key", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    const third = await scheduler.enqueue({ work: "echo", unique: longKey("c") });
    expect(third).toMatchObject({ id: "original", isNew: false });
    await runAt("11:30");
    expect(await outcome("original")).toBe("9007199254740993");
    expect(await outcome("duplicate")).toBeUndefined();
  });

  it.runIf(hasRequests)("retries the failed Job of an invalid call from SQL", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    expect(await outcome("invalid")).toBe("failed");
    await scheduler.retry("invalid");
    await runAt("11:30");
    expect(await outcome("invalid")).toBe(7);
  });
}
