import { once } from "node:events";
import type { AddressInfo } from "node:net";
import express from "express";
import { expect, it, onTestFinished } from "vitest";
import { toExpress } from "../../src/index.ts";
import { started } from "../support/started.ts";

it.each([
  ['{"until":"2099-01-01T00:00Z"}', false, 400],
  ['{"until":"2099-01-01T00:00Z"}', true, 400],
  ["{}", false, 200],
  ["", true, 200],
])("a chunked body %j (parsed: %s) gets %i", async (text, isParsed, expected) => {
  const { scheduler, store } = await started({}, { authorize: () => true });
  const app = express().use([...(isParsed ? [express.json()] : []), toExpress(scheduler.handler)]);
  const server = app.listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const { status } = await fetch(`http://127.0.0.1:${port}/api/suspend-all`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: new Blob([text]).stream(),
    duplex: "half",
  });
  expect([status, (await store.pause()) !== undefined]).toEqual([expected, expected === 200]);
});
