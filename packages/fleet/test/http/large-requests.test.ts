import { describe, expect, it } from "vitest";
import { sharedBench } from "../support/harness.ts";

const { app } = await sharedBench();

describe("a huge invalid request is cheap, and gets a short response", () => {
  const ones = (count: number): string => `[${Array.from({ length: count }, () => 1).join()}]`;
  const keys = (count: number): string =>
    `{${Array.from({ length: count }, (_, i) => `" ${i}":1`).join()}}`;
  const place = '"generation":1,"applied":true,"current":true';
  const problems = Array.from({ length: 9_000 }, () => '{"module":"a","code":"b","message":"c"}');

  it.each([
    ["a list of reports that are none", "/v1/agent/reports", `{"node":"n","reports":${ones(4e6)}}`],
    ["a list of pieces that are none", "/v1/agent/output", `{"node":"n","pieces":${ones(4e6)}}`],
    [
      "a status with a long list",
      "/v1/agent/heartbeat",
      `{"node":"n","status":{${place},"problems":${ones(5e5)}}}`,
    ],
    [
      "one with many problems",
      "/v1/agent/heartbeat",
      `{"node":"n","status":{${place},"problems":[${problems}]}}`,
    ],
    ["many labels", "/v1/agent/register", `{"node":"n","labels":${keys(7e4)}}`],
    [
      "a manifest of ones",
      "/v1/namespaces/default/jobs",
      `{"name":"a","image":"b","command":${ones(5e5)}}`,
    ],
    [
      "one with many variables",
      "/v1/namespaces/default/jobs",
      `{"name":"a","image":"b","environment":${keys(7e4)}}`,
    ],
  ])("%s", async (_, url, payload) => {
    const headers = { host: "127.0.0.1", "content-type": "application/json" };
    const before = process.cpuUsage();
    const response = await app.inject({ method: "POST", url, headers, payload });
    const { user } = process.cpuUsage(before);
    expect(response.statusCode).toBe(400);
    expect(response.body.length).toBeLessThan(10_000);
    expect(response.json().error.diagnostics.length).toBeLessThanOrEqual(20);
    // It took seconds, and a gigabyte, when every error was collected first.
    expect(user / 1000).toBeLessThan(2_000);
  });
});
