import { expect, it } from "vitest";
import { rawExecNotice } from "../../src/dev/engine.ts";

it.each([
  ["linux", "start Docker or Podman"],
  ["darwin", "start Docker or Podman"],
  ["win32", "start mesh dev in WSL 2"],
] as const)("without containers on %s, the advice is to %s", (system, advice) => {
  expect(rawExecNotice("none found", system).at(-1)).toContain(advice);
});
