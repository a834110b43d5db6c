import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { listFiles } from "../checks/source-tree.mjs";
import { relink, UNPUBLISHED_PAGES, webRootOf, withoutUnpublished } from "../release/manual.ts";
import { parseRegistry, parseRepository, releaseProblems } from "../release/preflight.ts";
import { checkPureReadme } from "../release/rehearsal/pure.ts";
import { commandsOf } from "../release/rehearsal/releases.ts";
import { parseScope, renameScope } from "../release/rename-scope.ts";
import { checkSize, otherVersions, publishedManifest, stageManual } from "../release/tarballs.ts";
import {
  allWorkspaces,
  publicWorkspaces,
  pureWorkspaces,
  readManifest,
  repositoryUrl,
} from "../release/workspaces.ts";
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
  ])("refuses a checkout with %o", (change, help) => {
    const checkout = { repository: "address", hasChanges: false, hasChangesets: false, ...change };
    expect(releaseProblems(checkout)).toEqual([expect.stringContaining(help)]);
  });

  it.each(["ada/mesh.js", "ada/mesh.js.git"])("takes the repository %j", (text) => {
    expect(parseRepository(text)).toBe("git+https://github.com/ada/mesh.js.git");
  });

  it.each([undefined, "", "mesh", "OWNER/NAME", "https://github.com/ada/mesh"])(
    "refuses the repository %j",
    (text) => expect(() => parseRepository(text)).toThrow("release:prepare -- ada/mesh"),
  );

  it("is rehearsed with the page's commands, and only against the given registry", () => {
    const page = readFileSync(join(repository, "docs/internals/releasing.md"), "utf8");
    expect(commandsOf(page, "The first release")).toContain('npm run release:scope -- "$SCOPE"\n');
    const elsewhere = page.replace(
      'release -- --registry "$REGISTRY"',
      "release -- --registry URL",
    );
    expect(() => commandsOf(elsewhere, "The first release")).toThrow("--registry URL");
  });

  it("creates npm's trust, which expires unused, just before the first tag that needs it", () => {
    const page = readFileSync(join(repository, "docs/internals/releasing.md"), "utf8");
    expect(commandsOf(page, "The first release").join("")).not.toContain("npm trust");
    expect(commandsOf(page, "The second release").slice(-2)).toEqual([
      expect.stringContaining("npm trust github"),
      expect.stringContaining('git push origin "$TAG"'),
    ]);
  });

  it("publishes dependencies first, and refuses a private one", () => {
    const app = workspace("app", { dependencies: { lib: "1.0.0" } });
    expect(publicWorkspaces([app, workspace("lib")])).toEqual([workspace("lib"), app]);
    expect(() => publicWorkspaces([app, workspace("lib", { private: true })])).toThrow(
      "app depends on the private lib",
    );
  });

  it("of the pure packages needs no other package", () => {
    const names = pureWorkspaces().map(({ manifest }) => manifest.name);
    const needed = pureWorkspaces().flatMap(({ manifest }) =>
      Object.keys(manifest.dependencies ?? {}),
    );
    expect(names).toHaveLength(4);
    expect(needed.filter((name) => name.startsWith("@mesh/") && !names.includes(name))).toEqual([]);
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
  const site = "https://acme.github.io/jobs/";

  it.each([
    [page, "[`a[0]`](cron.md#x)", "[`a[0]`](cron.md#x)", "[`a[0]`](cron.md#x)"],
    [page, "[a](../operate/)", "[a](../operate)", "[a](../operate)"],
    [page, "[a](jobs.md#x)", "a", `[a](${site}pure/jobs.html#x)`],
    [page, "[a](../reference/api/index.md)", "a", `[a](${site}reference/api/)`],
    [page, "[a](../try-an-expression.html)", "a", `[a](${site}try-an-expression.html)`],
    [page, "[a](../../apps/cli/README.md#x)", "a", `[a](${WEB}/apps/cli/README.md#x)`],
    [page, "[a](../examples/job.yaml)", "a", `[a](${WEB}/docs/examples/job.yaml)`],
    [page, "![a](../a.png)", "", `![a](${WEB}/docs/a.png?raw=true)`],
    [
      readme,
      "[a](../../docs/pure/cron.md)",
      "[a](docs/pure/cron.md)",
      `[a](${site}pure/cron.html)`,
    ],
  ])("keeps, drops or redirects a link: %#", (where, link, alone, hosted) => {
    expect(relink(link, { ...where, webRoot: undefined, site: undefined })).toBe(alone);
    expect(relink(link, { ...where, webRoot, site })).toBe(hosted);
  });

  it.each(["`list[0](x)`", "```js\nlist[0](x)\n```", "[a](#x)", "[a](https://example.org)"])(
    "leaves %j as it is",
    (text) => expect(relink(text, { ...page, webRoot, site })).toBe(text),
  );
});

describe("the notice that the packages are unpublished", () => {
  const RELEASED = parseRepository("acme/jobs");
  const NOTICE = /not (yet )?on npm|<!-- \/?unpublished|\/tarballs\//i;
  const read = (...path: string[]): string => readFileSync(join(...path), "utf8");
  const passage = "<!-- unpublished -->\nsoon\n\nreally\n<!-- /unpublished -->\n";

  it.each([
    [`a\n\n${passage}\nb\n\n${passage}\nc\n`, "a\n\nb\n\nc\n"],
    [`a\n${passage}\nb\n`, "a\n\nb\n"],
    [`a\n${passage}b\n`, "a\nb\n"],
    [`a\n\n${passage}\nb\n`.replaceAll("\n", "\r\n"), "a\r\n\r\nb\r\n"],
  ])("is removed with its passage, and nothing else: %#", (page, expected) => {
    expect(withoutUnpublished(page)).toBe(expected);
  });

  it("stands only where release:prepare removes it", () => {
    const pages: string[] = listFiles(repository).filter((path) => path.endsWith(".md"));
    const prepared = (page: string): string =>
      UNPUBLISHED_PAGES.includes(page)
        ? withoutUnpublished(read(repository, page))
        : read(repository, page);
    expect(pages).toEqual(expect.arrayContaining([...UNPUBLISHED_PAGES]));
    expect(pages.filter((page) => NOTICE.test(prepared(page)))).toEqual([]);
  });

  it.each(pureWorkspaces())("is in the packed README of $folder until a release", (one) => {
    const target = plant({});
    stageManual(one, target, undefined);
    expect(NOTICE.test(read(target, "README.md"))).toBe(repositoryUrl() === undefined);
  });

  it.each(pureWorkspaces())("leaves a README of $folder that needs no other package", (one) => {
    const cwd = plant({});
    const names = pureWorkspaces().map(({ manifest }) => manifest.name);
    stageManual(one, join(cwd, "node_modules", one.manifest.name), RELEASED);
    checkPureReadme({ cwd, env: {} }, one.manifest.name, names);
  });

  it.each(publicWorkspaces())("is on no released page of $folder", (one) => {
    const target = plant({});
    stageManual(one, target, RELEASED);
    const files = readdirSync(target, { recursive: true, encoding: "utf8" });
    const pages = files.filter((path) => path.endsWith(".md"));
    expect(pages).toContain(join("docs", "install.md"));
    expect(pages.filter((page) => NOTICE.test(read(target, page)))).toEqual([]);
  });
});

it("no guide or README names a preview, which only docs/upgrade.md explains", () => {
  const guides: string[] = listFiles(repository).filter((path) =>
    /^docs\/(concepts|fleet|library|pure)\/.*\.md$|README\.md$/.test(path),
  );
  const namesOne = (page: string): boolean =>
    /previews? \d/i.test(readFileSync(join(repository, page), "utf8"));
  expect(guides).toContain("docs/library/postgres.md");
  expect(guides.filter(namesOne)).toEqual([]);
});

it("each row of figures in the README is a row of the benchmarks", () => {
  // The first four columns of figures, without emphasis and without the figures in parentheses.
  const rowsOf = (page: string): string[] =>
    readFileSync(join(repository, page), "utf8")
      .replace(/\*| \([^)]*\)/g, "")
      .match(/(?<=^\|[^|]*)(\| [\d–][^|]*){4}/gm) ?? [];
  const [cron, ...quoted] = rowsOf("README.md");
  const page = readFileSync(join(repository, "docs/reference/benchmarks/index.md"), "utf8");
  const [, mesh, croner, parser, , , nodeCron] =
    /^\| next, Belgrade `0 9.*/m.exec(page)?.[0].split(" | ") ?? [];
  expect(cron).toBe(`| ${mesh} | ${croner} | ${parser} | ${nodeCron} `);
  const measured = rowsOf("docs/reference/benchmarks/scheduler.md");
  expect(quoted).toHaveLength(7);
  expect(quoted.filter((row) => !measured.includes(row))).toEqual([]);
});

describe("a change of scope", () => {
  it("keeps the keys of symbols, which stored errors contain", () => {
    const symbols = 'Symbol.for("@old/a/Error"); Symbol.for(\n  `@old/a/b`);';
    const root = plant({ "a.ts": `import "@old/a"; ${symbols}` });
    renameScope(root, ["a.ts"], { from: "@old", to: "@new" });
    expect(readFileSync(join(root, "a.ts"), "utf8")).toBe(`import "@new/a"; ${symbols}`);
  });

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

it("packing replaces the tarballs of other versions, and no other file", () => {
  const packed = ["mesh-cron-0.3.0.tgz"];
  const files = [...packed, "mesh-cron-0.2.0.tgz", "mesh-cron-x-0.2.0.tgz", "notes.txt"];
  expect(otherVersions(files, packed)).toEqual(["mesh-cron-0.2.0.tgz"]);
});
