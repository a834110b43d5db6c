import { expect, it } from "vitest";
import { withAccount } from "../../../src/engine/docker/container-account.ts";

const root = "root:x:0:0:root:/root:/bin/bash";

it.each([
  ["no file", "", "/h", "mesh:x:7:8::/h:/bin/sh\n"],
  ["no final newline", root, "/h", `${root}\nmesh:x:7:8::/h:/bin/sh\n`],
  ["that uid", "app:x:7:1:App:/app:/bin/ash\n", "/h", "app:x:7:1:App:/h:/bin/ash\n"],
  ["that name", "mesh:x:1:1::/:\n", "/h", "mesh:x:1:1::/:\nmesh-7:x:7:8::/h:/bin/sh\n"],
  ["a home that no field can hold", "", "/a\nb:x:0:0", "mesh:x:7:8::/:/bin/sh\n"],
])("an image with %s gets one account for the uid", (_, passwd, home, expected) => {
  expect(withAccount({ passwd, group: "" }, { uid: 7, gid: 8, home })).toEqual({
    passwd: expected,
    group: "mesh:x:8:\n",
  });
});

it("an image's group is kept", () => {
  const group = "root:x:0:\nmail:x:8:app\n";
  expect(withAccount({ passwd: "", group }, { uid: 7, gid: 8, home: "/" }).group).toBe(group);
});
