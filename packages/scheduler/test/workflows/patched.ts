import { describe, expect, it } from "vitest";
import type { StoreAt } from "../contracts/flow.ts";
import { DAY, type Handler, jobOn } from "./workers.ts";

/** A loop of turns. `deploy` runs between each turn's step and its wait. */
const loopOf =
  (turns: number, deploy?: (...given: [...Parameters<Handler>, string]) => unknown): Handler =>
  async (context) => {
    for (let turn = 0; turn < turns; turn += 1) {
      const key = `${turn}`;
      await context.step("model", () => turn, { key });
      await deploy?.(context, key);
      await context.receive("next", { ...DAY, key });
    }
  };

export function patchedContract(name: string, storeAt: StoreAt): void {
  /** Runs a Job whose turn n runs with `versions[n]`, and returns the turns that were audited. */
  async function auditedWith(versions: string, before?: Handler): Promise<number[]> {
    const audited: number[] = [];
    const audit = loopOf(versions.length, async ({ patched, step }, key) => {
      if (await patched("audit", { key })) await step("audit", () => audited.push(+key), { key });
    });
    const { worker, send, job } = jobOn(storeAt);
    const workers = {
      o: worker(loopOf(versions.length)),
      n: worker(async (context) => [await before?.(context), await audit(context)]),
      m: worker(audit),
    };
    for (const version of `${versions}n`) {
      await workers[version as "o"].run();
      if ((await job()).status === "pending") await send("next");
    }
    expect((await job()).status).toBe("succeeded");
    return audited;
  }

  describe(`patched on ${name}`, { timeout: 60_000 }, () => {
    it.each([
      ["in a new Job", "nnn", [0, 1, 2]],
      ["from the turn after a deploy on", "ooonn", [3, 4]],
      ["in the same turns for every later worker", "oonmnm", [2, 3, 4, 5]],
      ["only in the turns of new workers while both run", "onoon", [1, 4]],
    ])("is true %s", async (_, versions, expected) => {
      expect(await auditedWith(versions)).toEqual(expected);
    });

    it("is false in a kept handler for the turns that an old worker has run", async () => {
      const audited = await auditedWith(`${"o".repeat(12)}noonn`);
      expect(audited).toEqual([12, 15, 16]);
    });

    it("stays false for past turns if the deploy has also added a step before them", async () => {
      const answers = new Set<boolean>();
      const before: Handler = async ({ step, patched }) => {
        await step("configuration", () => 1);
        answers.add(await patched("start"));
      };
      expect([await auditedWith("ooonn", before), [...answers]]).toEqual([[3, 4], [false]]);
    });

    it("is true after a step that an earlier deploy has removed", async () => {
      const answers = new Set<string>();
      const old = loopOf(4, ({ step }, key) => step("removed", () => 1, { key }));
      const next = loopOf(4, async ({ patched }, key) => {
        answers.add(`${key} ${await patched("p", { key })}`);
      });
      const { worker, send } = jobOn(storeAt);
      for (const handler of [old, loopOf(4), next, next]) {
        await worker(handler).run();
        await send("next");
      }
      expect([...answers]).toEqual(["0 false", "1 false", "2 true", "3 true"]);
    });

    /** Pays in each turn, with the code before, during and after a patch that replaces the step. */
    function payments() {
      const paid: string[] = [];
      const payWith = (choose: (...given: [...Parameters<Handler>, string]) => unknown) =>
        loopOf(3, async (context, key) => {
          const name = (await choose(context, key)) ? "new" : "old";
          await context.step(name, () => paid.push(`${name} ${key}`), { key });
        });
      const { worker, ...rest } = jobOn(storeAt);
      const before = worker(payWith(() => false));
      const during = worker(payWith(({ patched }, key) => patched("p", { key })));
      return { ...rest, paid, before, during, after: worker(payWith(() => true)) };
    }

    it("keeps an old worker from running the step that it has replaced", async () => {
      const { paid, before, during, send, client } = payments();
      for (const worker of [before, during, before]) {
        await worker.run();
        await send("next");
      }
      expect(paid).toEqual(["old 0", "new 1"]);
      expect((await client.whyJob("job"))?.message).toContain("older code");
      await during.run(5);
      expect(paid).toEqual(["old 0", "new 1", "new 2"]);
    });

    it("can be removed while Jobs run that have taken only its branch", async () => {
      const { paid, during, after, send, job } = payments();
      for (const worker of [during, during, after]) {
        await worker.run();
        await send("next");
      }
      await after.run();
      expect([paid, (await job()).status]).toEqual([["new 0", "new 1", "new 2"], "succeeded"]);
    });

    it("tells parallel functions apart, of which only one has passed it", async () => {
      const answers: Record<string, boolean> = {};
      const handlerOf =
        (isNew: boolean): Handler =>
        async ({ receive, patched }) => {
          const branch = async (key: string) => {
            await receive(key, DAY);
            if (isNew) answers[key] = await patched("p", { key });
          };
          await Promise.all([branch("a"), branch("b")]);
        };
      const { worker, send } = jobOn(storeAt);
      const old = worker(handlerOf(false));
      await old.run();
      await send("a");
      await old.run();
      await send("b");
      await worker(handlerOf(true)).run();
      expect(answers).toEqual({ a: false, b: true });
    });

    it("gives one answer for all turns without a key", async () => {
      const answers = new Set<boolean>();
      const next = loopOf(3, async ({ patched }) => void answers.add(await patched("p")));
      const { worker, send } = jobOn(storeAt);
      for (const handler of [loopOf(3), next, next]) {
        await worker(handler).run();
        await send("next");
      }
      expect([...answers]).toEqual([false]);
    });
  });
}
