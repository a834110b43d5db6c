import { describe, expect, it } from "vitest";
import { installProblem, nodeProblem, withTarballUrls } from "../bootstrap.mjs";

const locked = {
  packages: {
    "": {},
    "node_modules/a": { version: "1.0.0", integrity: "sha512-a" },
    "node_modules/@mesh/cron": { resolved: "packages/cron", link: true },
    "node_modules/for-windows": { version: "1.0.0", optional: true },
  },
};
const installed = (changes: Record<string, unknown> = {}) => {
  const { "": _root, "node_modules/for-windows": _other, ...rest } = locked.packages;
  return { packages: { ...rest, ...changes } };
};

describe("the version of Node.js", () => {
  it.each([
    ["v26.0.0", ">=26", undefined],
    ["v26.15.1", ">=26", undefined],
    ["v27.0.0", ">=26.2", undefined],
    ["v24.20.0", ">=26", "Mesh needs Node.js >=26; this is v24.20.0."],
    ["v26.1.9", ">=26.2", "Mesh needs Node.js >=26.2; this is v26.1.9."],
  ])("%s against %s: %s", (version, range, problem) => {
    expect(nodeProblem(version, range)).toBe(problem);
  });
});

describe("what is installed", () => {
  it("matches when only packages for other platforms are absent", () => {
    expect(installProblem(locked, installed())).toBeUndefined();
  });

  it.each([
    ["nothing is installed", undefined, "nothing is installed yet"],
    [
      "another version",
      installed({ "node_modules/a": { version: "1.0.1", integrity: "sha512-a" } }),
      "node_modules/a differs in its version",
    ],
    [
      "other content",
      installed({ "node_modules/a": { version: "1.0.0", integrity: "sha512-b" } }),
      "node_modules/a differs in its integrity",
    ],
    [
      "a copy where a link belongs",
      installed({ "node_modules/@mesh/cron": { version: "0.1.0" } }),
      "node_modules/@mesh/cron differs in its version",
    ],
    ["one too many", installed({ "node_modules/b": {} }), "node_modules/b is no longer wanted"],
  ])("does not match with %s", (_name, found, problem) => {
    expect(installProblem(locked, found)).toBe(problem);
  });

  it("does not match without a package that every platform needs", () => {
    const { "node_modules/a": _gone, ...packages } = installed().packages;
    expect(installProblem(locked, { packages })).toBe("node_modules/a is missing");
  });
});

it("gives each downloaded package the URL of its tarball, and no workspace", () => {
  const packages = {
    "node_modules/a/node_modules/@b/c": { version: "1.0.0", integrity: "x" },
    "node_modules/alias": { name: "real", version: "2.0.0", integrity: "y" },
    "node_modules/@mesh/cron": { resolved: "packages/cron", link: true },
  };
  const locked = withTarballUrls({ packages }, "http://127.0.0.1:4873/npm/");
  expect(Object.values<{ resolved: string }>(locked.packages).map((one) => one.resolved)).toEqual([
    "http://127.0.0.1:4873/npm/@b/c/-/c-1.0.0.tgz",
    "http://127.0.0.1:4873/npm/real/-/real-2.0.0.tgz",
    "packages/cron",
  ]);
});
