import { expect, it } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { serviceOn } from "../support/dashboard.ts";
import { memoryStore } from "../support/internal-stores.ts";

it.each(["/", "/login?next=/jobs/#a", "https://id.example.com", "http://localhost:3000/in?as=a@b"])(
  "a refused request names the login address %s, and only in its body",
  async (loginUrl) => {
    const { send } = await serviceOn(memoryStore, { authorize: () => false, loginUrl });
    for (const response of [await send("GET", "live"), await send("POST", "resume-all")]) {
      expect(response.status).toBe(401);
      expect([...response.headers.keys()]).toEqual(["cache-control", "content-type"]);
      expect(await response.json()).toMatchObject({ error: { code: "unauthorized", loginUrl } });
    }
  },
);

it("a refusal has no login address unless one is set", async () => {
  const { send } = await serviceOn(memoryStore, { authorize: () => false });
  expect(await (await send("GET", "about")).json()).toStrictEqual({
    error: { code: "unauthorized", message: expect.any(String) },
  });
});

it.each([
  "",
  "login",
  "javascript:alert(1)",
  "//example.com",
  "/\\example.com",
  "/\t/example.com",
  "/login\r\nset-cookie: a=b",
  "https://",
  "https://example.com:port",
  "https://ada:secret@example.com/",
  7,
])("the login address %j is refused", (loginUrl) => {
  const options = { store: memoryStore(() => 0), loginUrl: loginUrl as string };
  expect(() => createScheduler(options)).toThrow(/loginUrl.*a path such as "\/login"/s);
});
