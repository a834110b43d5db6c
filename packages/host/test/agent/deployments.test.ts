import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { expect, it } from "vitest";
import { defaultBound, RUNTIME_FOLDER } from "../../src/agent/config.ts";

function linesOf(name: string) {
  const text = readFileSync(new URL(`../../../../docs/operate/${name}`, import.meta.url), "utf8");
  return text.split("\n").map((line) => line.trim());
}

it("the systemd unit makes the secrets folder writable, and keeps it over a restart", () => {
  const lines = linesOf("mesh-agent.service");
  expect(lines).toContain(`RuntimeDirectory=${relative("/run", RUNTIME_FOLDER)}`);
  expect(lines).toContain("RuntimeDirectoryPreserve=yes");
});

it.each([RUNTIME_FOLDER, ...defaultBound("n1").roots])(
  "the compose file shares %s with the engine",
  (folder) => expect(linesOf("compose.yaml")).toContain(`- ${folder}:${folder}`),
);
