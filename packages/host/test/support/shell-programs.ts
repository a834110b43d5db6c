import { expect } from "vitest";
import type { Engine } from "../../src/engine/engine.ts";
import type { Program } from "../contracts/engine.ts";

/** For conditions on real processes, which can stall on a loaded machine. */
export const POLL = { timeout: 50_000, interval: 10 };

/** The suite's programs for engines that run a shell. */
export function shellCommand(program: Program): readonly string[] {
  switch (program.does) {
    case "exit":
      return ["sh", "-c", `printf '%s' '${program.print ?? ""}'; exit ${program.code}`];
    case "runUntilAsked":
      return [
        "sh",
        "-c",
        `trap 'echo "$0"; exit ${program.code}' TERM; echo ready; ${FOREVER}`,
        program.outputOnStop ?? "",
      ];
    case "ignoreAsking":
      return ["sh", "-c", `trap '' TERM; echo ready; ${FOREVER}`];
    case "beUnknown":
      return ["no-such-command"];
  }
}

/** A shell handles a signal only between commands, so the sleeps are short. */
const FOREVER = "while :; do sleep 0.05; done";

/** Resolves once the program has printed, that is, once it handles signals. */
export async function untilPrinted(engine: Engine, id: string): Promise<void> {
  await expect.poll(() => engine.outputTail(id, 100), POLL).not.toBe("");
}
