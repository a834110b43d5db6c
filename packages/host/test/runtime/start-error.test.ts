import { BaseStartError } from "@mesh/protocol";
import { expect, it } from "vitest";
import { isStartError, StartError } from "../../src/index.ts";

it("a StartError keeps its cause, and serializes without it", () => {
  const cause = new Error("EACCES");
  const error = new StartError("data-dir.not-writable", "cannot write", "check the owner", cause);
  expect(error.cause).toBe(cause);
  expect(JSON.parse(JSON.stringify(error))).toEqual({
    name: "StartError",
    code: "data-dir.not-writable",
    message: "cannot write",
    help: "check the owner",
  });
});

it("isStartError accepts only the agent's errors", () => {
  expect(isStartError(new StartError("config.invalid", "", ""))).toBe(true);
  expect(isStartError(new BaseStartError("config.invalid", "", ""))).toBe(false);
});
