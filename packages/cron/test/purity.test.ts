import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";

/** The package's own and those that are bundled into it. */
const folders = ["../src/", "../../input/src/"].map((path) => new URL(path, import.meta.url));
const sources = folders.flatMap((folder) =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .map((name) => ({
      name,
      text: readFileSync(new URL(name, folder), "utf8").replace(/\/\*[\s\S]*?\*\//g, ""),
    })),
);

describe("the sources", () => {
  it("read no clock, no random source and no timer", () => {
    for (const { name, text } of sources) {
      expect([
        name,
        text.match(/Date\.now|new Date\(\)|Math\.random|\bset(Timeout|Interval)|performance\./),
      ]).toEqual([name, null]);
    }
  });

  it("import nothing but one another, so nothing outside can be needed", () => {
    for (const { name, text } of sources) {
      const imported = [...text.matchAll(/(?:from|import) "([^"]+)"/g)].map(
        (match) => match[1] as string,
      );
      const foreign = imported.filter((path) => !/^(\.\.?\/|@mesh\/input$)/.test(path));
      expect([name, foreign]).toEqual([name, name === "testing.ts" ? ["fast-check"] : []]);
      expect([name, text.match(/\bimport\(|\brequire\(|fetch\(|process\./)]).toEqual([name, null]);
    }
  });
});
