import type { ApplyAnswer } from "@mesh/protocol";
import { expect, it } from "vitest";
import { startServer } from "../../src/index.ts";
import { IMAGE, NOON, temporaryFolder } from "../support/harness.ts";

async function applyAt(now: number, timezone: string) {
  const dataDir = temporaryFolder();
  const server = await startServer({ dataDir, dev: true, port: 0, log: "silent", now: () => now });
  const response = await fetch(`${server.url}/v1/namespaces/default/cronjobs/a`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({
      name: "a",
      schedule: "0 9 15 1 *",
      timezone,
      jobTemplate: { image: IMAGE },
    }),
  });
  return (await response.json().finally(server.stop)) as ApplyAnswer;
}

it("the server has the current rules of Vancouver, whatever Node.js has (C7a)", async () => {
  const { next, warnings } = await applyAt(NOON, "America/Vancouver");
  expect([next?.after[0], warnings]).toEqual([Date.parse("2027-01-15T16:00Z"), []]);
});

it.each([
  ["America/Vancouver", ["timezone.stale-data"]],
  ["UTC", []],
])("with stale zone data a schedule in %s warns of %j", async (zone, codes) => {
  const { warnings } = await applyAt(Date.UTC(2090, 0), zone);
  expect(warnings.map(({ code }) => code)).toEqual(codes);
});
