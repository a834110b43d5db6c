// The page that the benchmarks of several packages share. Plain Node.js runs most of them.
import { readFileSync, writeFileSync } from "node:fs";

const PAGE = new URL("../../docs/reference/benchmarks/index.md", import.meta.url);

/**
 * Replaces the section that has the same `##` heading as `text`, or appends it.
 * @param {string} text
 * @param {string | URL} [path]
 * @returns {void}
 */
export function publishSection(text, path = PAGE) {
  const parts = readFileSync(path, "utf8").split(/^(?=## )/m);
  const index = parts.findIndex((part) => part.startsWith(`${text.split("\n")[0]}\n`));
  parts[index < 0 ? parts.length : index] = text;
  writeFileSync(path, `${parts.map((part) => part.trim()).join("\n\n")}\n`);
}
