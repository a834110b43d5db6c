import type { ApplyAnswer } from "@mesh/protocol";
import { expect, it, onTestFinished } from "vitest";
import { startServer } from "../../src/index.ts";
import { IMAGE, temporaryFolder } from "../support/harness.ts";

it("an apply warns of the monthly run that a new holiday moves into the past", async () => {
  const now = () => Date.parse("2026-10-29T15:00Z");
  const dataDir = temporaryFolder();
  const server = await startServer({ dataDir, dev: true, port: 0, log: "silent", now });
  onTestFinished(() => server.stop());
  const monthly = { name: "pay", schedule: "0 9 * * 1-5", monthlyPosition: -1 };
  async function warningsOf(fields: object) {
    const response = await fetch(`${server.url}/v1/namespaces/default/cronjobs/pay`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ ...monthly, ...fields, jobTemplate: { image: IMAGE } }),
    });
    return ((await response.json()) as ApplyAnswer).warnings.map(({ code }) => code);
  }
  expect(await warningsOf({})).toEqual([]);
  expect(await warningsOf({ excludedDates: ["2026-10-30"] })).toEqual(["timing.run-lost"]);
});
