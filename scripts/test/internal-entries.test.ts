// Each importer bundles its own copy of a pure package's `src/internal.ts`.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { rolldown } from "rolldown";
import { describe, expect, it } from "vitest";
import { root } from "./planted-tree.ts";

const entryOf = (name: string): string => join(root, `packages/${name}/src/internal.ts`);
const names = ["cron", "jobs", "concurrency", "declaration"];

describe.each(names.filter((name) => existsSync(entryOf(name))))("@mesh/%s/internal", (name) => {
  it("cannot be loaded from the package", () => {
    expect(() => createRequire(import.meta.url).resolve(`@mesh/${name}/internal`)).toThrow(
      expect.objectContaining({ code: "ERR_PACKAGE_PATH_NOT_EXPORTED" }),
    );
  });

  it("brings no second copy of an error class or a cache into its importer", async () => {
    const bundle = await rolldown({ input: entryOf(name), external: /^@mesh\// });
    const { output } = await bundle.generate().finally(() => bundle.close());
    const classOrState = /^(class |let |(const|var) .*(= class|new (Weak)?(Map|Set))\b).*/gm;
    expect(output[0].code.match(classOrState) ?? []).toEqual([]);
  });
});
