// Adds the pages and anchors of the release that the command line names to released-addresses.txt.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { parsePage, root } from "./markdown.ts";
import { addressesOf, readReleased, releasedList } from "./redirects.ts";

const [release] = process.argv.slice(2);
if (release === undefined) throw new Error("name the release's commit: npm run addresses RELEASE");

const git = (...args: string[]): string =>
  execFileSync("git", args, { cwd: root, encoding: "utf8" });
const addresses = git("ls-tree", "-r", "--name-only", release, "docs")
  .split("\n")
  .filter((path) => path.endsWith(".md"))
  .map((path) => parsePage(path, git("show", `${release}:${path}`)))
  // The first anchor is the title's. If it changes, the browser still shows the top of the page.
  .flatMap((page) => addressesOf({ ...page, anchors: page.anchors.slice(1) }));
const all = [...new Set([...readReleased(), ...addresses])].sort();
writeFileSync(releasedList, `${all.join("\n")}\n`);
