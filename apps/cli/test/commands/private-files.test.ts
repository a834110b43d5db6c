import { afterAll, beforeAll, expect, it } from "vitest";
import { startTestServer } from "../support/server.ts";

const [deploy, viewer] = ["deploy-0123456789", "viewer-0123456789"];
const moduleOf = (password: string, page = "hello") =>
  JSON.stringify({
    module: "shop",
    version: 1,
    resources: [
      { type: "file", path: "/etc/mesh/shop/db.conf", mode: "0600", content: password },
      { type: "file", path: "/etc/mesh/shop/app.conf", content: "default-mode" },
      { type: "file", path: "/etc/mesh/shop/index.html", mode: "0644", content: page },
    ],
  });

let server: Awaited<ReturnType<typeof startTestServer>>;
const mesh = (line: string, token: string, stdin = "") =>
  server.mesh([...line.split(" "), "--token", token], stdin);

beforeAll(async () => {
  server = await startTestServer({ tokens: { deploy }, readOnlyTokens: { viewer } });
  const { exitCode, err } = await mesh("apply -f -", deploy, moduleOf("plum-kettle"));
  expect(exitCode, err).toBe(0);
});
afterAll(() => server.stop());

it.each(["get modules -o json", "describe module shop -o json"])(
  "mesh %s shows a read-only token only the world-readable files",
  async (line) => {
    const contents = async (token: string) =>
      (await mesh(line, token)).out.match(/plum-kettle|default-mode|hello/g);
    expect(await contents(viewer)).toEqual(["hello"]);
    expect(await contents(deploy)).toEqual(["plum-kettle", "default-mode", "hello"]);
  },
);

it("mesh diff tells a read-only token which files differ, without their content", async () => {
  const diff = async (manifest: string) => {
    const { exitCode, out } = await mesh("diff -f -", viewer, manifest);
    return [exitCode, ...(out.match(/plum-kettle|^- .*hidden|^\+ .*(pear|bye)/gm) ?? [])];
  };
  const line = (pattern: RegExp): unknown => expect.stringMatching(pattern);
  expect(await diff(moduleOf("plum-kettle"))).toEqual([0]);
  expect(await diff(moduleOf("pear"))).toEqual([1, line(/hidden/), line(/pear/)]);
  expect((await mesh("diff -f -", viewer, moduleOf("plum-kettle", "bye"))).out).not.toMatch(
    /hidden/,
  );
  expect((await mesh("diff -f -", deploy, moduleOf("plum-kettle"))).exitCode).toBe(0);
});

it("a manifest that a read-only token got cannot overwrite the hidden files", async () => {
  const [{ manifest }] = JSON.parse((await mesh("get modules -o json", viewer)).out);
  const { exitCode, err } = await mesh("apply -f -", deploy, JSON.stringify(manifest));
  expect(exitCode).not.toBe(0);
  expect(err).toContain("placeholder that a read-only token gets");
});
