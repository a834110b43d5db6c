import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rawExecEngine } from "../../../src/engine/raw-exec/engine.ts";
import { systemClock } from "../../../src/runtime/clock.ts";
import { engineContract } from "../../contracts/engine.ts";
import { shellCommand, untilPrinted } from "../../support/shell-programs.ts";

engineContract("raw-exec", async () => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-raw-exec-"));
  const clock = systemClock();
  return {
    connect: async () => rawExecEngine({ directory: folder, clock }),
    command: shellCommand,
    image: "unused",
    uid: 100_000,
    ready: untilPrinted,
    pass: async () => undefined,
    close: async () => rmSync(folder, { recursive: true, force: true }),
  };
});
