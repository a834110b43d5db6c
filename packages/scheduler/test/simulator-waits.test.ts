import { expect, it } from "vitest";
import { DEFECTS } from "../simulator/defects.ts";
import { brokenLaws, checkLaws } from "../simulator/laws.ts";
import { compileLibrary, type Program } from "../simulator/process.ts";
import type { Method, Step, Wait } from "../simulator/scenario.ts";
import { simulate } from "../simulator/simulate.ts";

const program = await compileLibrary();
const call = (method: Method, ...args: unknown[]): Step => ({
  afterMs: 500,
  machine: 0,
  action: { kind: "call", method, args },
});
const parent = (...waits: Wait[]) => call("enqueue", { work: "a", input: { calls: [], waits } });
const child = (work: string): Wait => ({
  children: [{ work, input: { calls: [{ ms: 300 }] }, ttlSecondsAfterFinished: 0 }],
  onFailure: "Continue",
});
const message = { message: "m", timeoutSeconds: 3_600 };
const send = call("send", "#0", "m", 0, {});

it.each([
  ["child-wakes-no-parent", "wake-ups", [parent(child("a"))]],
  ["message-wakes-no-job", "wake-ups", [parent(message), send]],
  ["children-outlive-parent", "orphans", [parent(child("b")), call("cancel", "#0")]],
  ["child-outcome-is-lost", "children", [parent(child("a"))]],
])("the defect %s breaks the law %s", async (name, law, steps) => {
  const lawsBrokenBy = async (code: Program) => {
    const scenario = { seed: 1, machines: 1, release: { work: { a: {} } }, steps };
    return brokenLaws(await simulate(code, scenario));
  };
  expect(await lawsBrokenBy(await compileLibrary(DEFECTS[name]))).toEqual([law]);
  expect(await lawsBrokenBy(program)).toEqual([]);
});

it("the law messages detects a message that is read twice", async () => {
  const steps = [parent(message, message), send, send];
  const release = { work: { a: {} } };
  const journal = await simulate(program, { seed: 1, machines: 1, release, steps });
  const violations = () => checkLaws(journal, ["messages"]).violations.map(({ text }) => text);
  expect([journal.attempts.at(-1)?.found, violations()]).toEqual([[1, 2], []]);
  journal.attempts.at(-1)?.found?.fill(1);
  expect(violations()).toEqual([expect.stringContaining("twice")]);
});
