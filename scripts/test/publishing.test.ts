import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { relink, webRootOf } from "../release/manual.ts";
import { parseRegistry, releaseProblems } from "../release/preflight.ts";
import { parseScope, renameScope } from "../release/rename-scope.ts";
import { checkSize, publishedManifest } from "../release/tarballs.ts";
import { allWorkspaces, publicWorkspaces, readManifest } from "../release/workspaces.ts";
import { plant, root as repository } from "./planted-tree.ts";

const workspace = (name, fields = {}) => ({
  folder: `packages/${name}`,
  manifest: { name, version: "1.0.0", ...fields },
});

describe("a release", () => {
  it.each([undefined, "", "localhost:4873", "http://"])("refuses the registry %j", (text) => {
    expect(() => parseRegistry(text)).toThrow("--registry URL");
  });

  it.each([
    [{ repository: undefined }, "repository address"],
    [{ hasChanges: true }, "commit them"],
    [{ hasChangesets: true }, "release:version"],
  ])("refuses a checkout with %o, except on loopback", (change, help) => {
    const checkout = { repository: "address", hasChanges: false, hasChangesets: false, ...change };
    expect(releaseProblems(new URL("https://example.org"), checkout)).toEqual([
      expect.stringContaining(help),
    ]);
    expect(releaseProblems(new URL("http://127.0.0.1:4873"), checkout)).toEqual([]);
  });

  it("publishes dependencies first, and refuses a private one", () => {
    const app = workspace("app", { dependencies: { lib: "1.0.0" } });
    expect(publicWorkspaces([app, workspace("lib")])).toEqual([workspace("lib"), app]);
    expect(() => publicWorkspaces([app, workspace("lib", { private: true })])).toThrow(
      "app depends on the private lib",
    );
  });

  it("gives each package the repository address, if there is one", () => {
    const repositoryOf = (url) => JSON.parse(publishedManifest(workspace("lib"), url)).repository;
    expect(repositoryOf("address")).toEqual({
      type: "git",
      url: "address",
      directory: "packages/lib",
    });
    expect(repositoryOf(undefined)).toBeUndefined();
  });
});

it.each(publicWorkspaces())("$folder has keywords for the registry's search", ({ manifest }) => {
  expect(manifest).toHaveProperty("keywords", expect.arrayContaining([expect.any(String)]));
});

describe.each(publicWorkspaces())("the published package.json of $folder", (one) => {
  const published = JSON.parse(publishedManifest(one, undefined));

  it("depends on ranges, and accepts every version of an optional peer", () => {
    const ranges = Object.values<string>(published.dependencies ?? {});
    const optional = Object.keys(published.peerDependenciesMeta ?? {});
    expect(ranges.filter((range) => !range.startsWith("^"))).toEqual([]);
    expect(optional.filter((name) => published.peerDependencies[name] !== "*")).toEqual([]);
  });

  it("names no private package", () => {
    const hidden = allWorkspaces().filter(({ manifest }) => manifest.private);
    const text = JSON.stringify(published);
    expect(hidden.filter(({ manifest }) => text.includes(`"${manifest.name}"`))).toEqual([]);
  });
});

it("the lock file has the ranges of every package.json, as npm ci demands", () => {
  const { packages } = JSON.parse(readFileSync(join(repository, "package-lock.json"), "utf8"));
  const fields = ["dependencies", "devDependencies", "peerDependencies", "peerDependenciesMeta"];
  const rangesOf = (manifest) => fields.map((field) => manifest[field] ?? {});
  for (const folder of ["", ...allWorkspaces().map(({ folder }) => folder)]) {
    expect(rangesOf(packages[folder]), folder).toEqual(rangesOf(readManifest(folder)));
  }
});

describe("the root package, which a git install delivers", () => {
  const root = readManifest(".");

  it("has the version of every workspace", () => {
    for (const { manifest } of allWorkspaces()) expect(manifest.version).toBe(root.version);
  });

  it("has the third-party dependencies of the programs and libraries", () => {
    const bundled = ["packages/fleet", "packages/host"].map(readManifest);
    for (const manifest of [...publicWorkspaces().map(({ manifest }) => manifest), ...bundled]) {
      const wanted = Object.entries(manifest.dependencies ?? {}).filter(
        ([name]) => !name.startsWith("@mesh/"),
      );
      expect(root.dependencies).toMatchObject(Object.fromEntries(wanted));
    }
  });
});

describe("a packed page", () => {
  const shipped = ["docs/pure/cron.md", "docs/operate/"];
  const page = { source: "docs/pure/index.md", target: "docs/pure/index.md", shipped };
  const readme = { source: "packages/cron/README.md", target: "README.md", shipped };
  const webRoot = webRootOf("git+https://github.com/acme/jobs.git", "1.2.3");
  const WEB = "https://github.com/acme/jobs/blob/v1.2.3";

  it.each([
    [page, "[`a[0]`](cron.md#x)", "[`a[0]`](cron.md#x)", "[`a[0]`](cron.md#x)"],
    [page, "[a](../operate/)", "[a](../operate)", "[a](../operate)"],
    [page, "[a](jobs.md#x)", "a", `[a](${WEB}/docs/pure/jobs.md#x)`],
    [page, "![a](../a.png)", "", `![a](${WEB}/docs/a.png?raw=true)`],
    [
      readme,
      "[a](../../docs/pure/cron.md)",
      "[a](docs/pure/cron.md)",
      `[a](${WEB}/docs/pure/cron.md)`,
    ],
  ])("keeps, drops or redirects a link: %#", (where, link, alone, hosted) => {
    expect(relink(link, { ...where, webRoot: undefined })).toBe(alone);
    expect(relink(link, { ...where, webRoot })).toBe(hosted);
  });

  it.each(["`list[0](x)`", "```js\nlist[0](x)\n```", "[a](#x)", "[a](https://example.org)"])(
    "leaves %j as it is",
    (text) => expect(relink(text, { ...page, webRoot })).toBe(text),
  );
});

describe("a change of scope", () => {
  it("replaces the scope in names, patterns and tarball paths, and nothing that resembles it", () => {
    const text = (name) => `@${name}/cron /^@${name}\\// @${name}:registry tarballs/${name}-cli é`;
    const others = "@older/cron a@old.example old-agent";
    const root = plant({ "a.md": text("old"), "b.md": others, "c.db": "\0@old/cron" });
    const files = ["a.md", "b.md", "c.db", "deleted.md"];
    expect(renameScope(root, files, { from: "@old", to: parseScope("new") })).toBe(1);
    expect(readFileSync(join(root, "a.md"), "utf8")).toBe(text("new"));
  });

  it.each([undefined, "", "@", "@Acme", "@a/b", "a b"])("refuses %j", (text) => {
    expect(() => parseScope(text)).toThrow("release:scope -- @acme");
  });
});

it("refuses a pure package above 150 kB, under any scope", () => {
  expect(() => checkSize("@acme/cron@1.0.0", 150_001)).toThrow(/packs to 150001 bytes/);
  expect(() => checkSize("@acme/cron@1.0.0", 150_000)).not.toThrow();
  expect(() => checkSize("@acme/cli@1.0.0", 150_001)).not.toThrow();
});
