import { describe, expect, it } from "vitest";
import { checkConfig } from "../../src/server/config.ts";

const good = { dataDir: "/d", operatorToken: "0123456789abcdef" };

describe("invalid settings are refused with a clear message:", () => {
  it.each([
    ["an unknown one", { nottify: [] }, "nottify: there is no such setting"],
    [
      "a part that is missing",
      { tls: { certificate: "/c.pem" } },
      "tls.key (MESH_TLS_KEY): is missing",
    ],
    ["another type", { dev: "yes" }, 'dev (MESH_DEV): must be boolean, found "yes"'],
    ["a number out of range", { port: 99_999 }, "port (MESH_PORT): must be <=65535, found 99999"],
    [
      "another word than the allowed ones",
      { notify: [{ url: "http://a", on: ["fail"] }] },
      /notify\.0\.on\.0: must be one of "failed", "recovered", .*, found "fail"/,
    ],
    ["a rule with words of its own", { dataDir: "" }, "dataDir (MESH_DATA_DIR): must not be empty"],
  ])("%s", (_, wrong, message) => {
    expect(() => checkConfig({ ...good, ...wrong } as never)).toThrow(message);
  });
});
