// The overrides and the ordered Jobs that 0.5.0 has stored, under the present rules of queues.

import type { HandlerContext } from "@mesh/scheduler";
import { describe, expect, it } from "vitest";
import { buildRelease, buildWorkTree } from "./releases.ts";
import { sharedStore } from "./stores.ts";

const current = await buildWorkTree();
const lastRelease = await buildRelease("5172e100");

describe.each(["PostgreSQL", "SQLite"])("a store of 0.5.0 on %s", (kind) => {
  it("keeps an override that replaces all limits, and adds to it", async () => {
    const connect = sharedStore(kind);
    const sms = { rateLimit: { starts: 2, perSeconds: 60, perGroup: true }, handler() {} };
    const old = connect(lastRelease, { sms });
    await old.runDue();
    await old.setLimits("sms", { concurrency: { global: 8 } });
    await old.stop();

    const scheduler = connect(current, { sms: { ...sms, concurrency: { perProcess: 2 } } });
    const inForce = async () => (await scheduler.queues())[0]?.limits;
    await scheduler.runDue();
    expect(await inForce()).toEqual({ concurrency: { global: 8 } });
    const rateLimit = { starts: 1, perSeconds: 1 };
    await scheduler.setLimits("sms", { rateLimit });
    expect(await inForce()).toEqual({ concurrency: { global: 8 }, rateLimit });
    await scheduler.setLimits("sms", null);
    expect(await inForce()).toEqual({ concurrency: { perProcess: 2 }, rateLimit: sms.rateLimit });
  });

  it("runs its Jobs without a group in order, and a waiting parent after its children", async () => {
    const connect = sharedStore(kind);
    const ended: string[] = [];
    async function handler({ id, input, children }: HandlerContext<string>) {
      const child = { work: "a", id: input, input: input === "child" ? "leaf" : undefined };
      if (input) await children("parts", [{ ...child, delaySeconds: input === "leaf" ? 3600 : 0 }]);
      ended.push(id);
    }
    const work = { a: { ordered: true, handler } };
    const old = connect(lastRelease, work);
    await old.enqueue({ work: "a", id: "parent", input: "child" });
    await old.runDue();
    await old.enqueueMany([0, 1].map((priority) => ({ work: "a", id: `j${priority}`, priority })));
    await old.stop();

    const scheduler = connect(current, work);
    await scheduler.runDue();
    expect(await scheduler.whyJob("j1")).toMatchObject({ reason: "ordered", blockedBy: ["leaf"] });
    await scheduler.promote("leaf");
    await scheduler.runDue();
    expect(ended).toEqual(["leaf", "j0", "j1", "child", "parent"]);
  });
});
