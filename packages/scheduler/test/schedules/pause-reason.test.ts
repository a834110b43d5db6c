import { expect, it } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { memoryStore } from "../../src/testing.ts";

function service() {
  const scheduler = createScheduler({ store: memoryStore(Date.now), authorize: () => true });
  const headers = { "content-type": "application/json" };
  const request = (method: string, path: string) =>
    scheduler.handler(new Request(`http://localhost/api/${path}`, { method, headers }));
  const about = async () => (await request("GET", "about")).json();
  return { scheduler, request, about };
}

it.each(["reason=upgrade", "because=upgrade", "reason=upgrade&because=upgrade"])(
  "a pause with %s is returned under both names",
  async (query) => {
    const { request, about } = service();
    expect((await request("POST", `suspend-all?${query}`)).status).toBe(200);
    expect(await about()).toMatchObject({ pause: { reason: "upgrade", because: "upgrade" } });
  },
);

it.each([
  [/differ/, { reason: "a", because: "b" }],
  [/differ/, { reason: "", because: "b" }],
  [/differ/, { reason: "a", because: "" }],
  [/reason has at most 200/, { reason: "a".repeat(201) }],
  [/because has at most 200/, { because: "a".repeat(201) }],
  [/without NUL/, { reason: "\0" }],
])("an invalid reason is refused with %s, and pauses nothing", async (message, options) => {
  const { scheduler, request, about } = service();
  await expect(scheduler.suspendAll(options)).rejects.toThrow(message);
  const query = new URLSearchParams(Object.entries(options));
  expect((await request("POST", `suspend-all?${query}`)).status).toBe(400);
  expect(await about()).not.toHaveProperty("pause");
});
