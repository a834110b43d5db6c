import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { filesOfShard } from "../shards.ts";
import { root } from "./planted-tree.ts";

const files = Array.from({ length: 23 }, (_, i) => `system/${i}.test.ts`);

it.each([1, 2, 7])(
  "each file is in exactly one of %i shards, in any order of the list",
  (count) => {
    const all = Array.from({ length: count }, (_, i) =>
      filesOfShard(i % 2 === 0 ? files : files.toReversed(), `${i + 1}/${count}`, []),
    );
    expect(all.flat().sort()).toEqual(files.toSorted());
  },
);

it("a long file has a shard to itself", () => {
  const timed = [{ path: "system/7.test.ts", reason: "900 s" }];
  expect(filesOfShard(files, "1/2", timed)).toEqual(["system/7.test.ts"]);
});

it.each(["0/2", "3/2", "2", ""])("the shard %j is refused", (shard) => {
  expect(() => filesOfShard(files, shard, [])).toThrow(/is not a shard\nhelp: write 2\/5/);
});

it("GitHub runs every part of .ci/run", () => {
  const { jobs } = parse(readFileSync(join(root, ".github/workflows/test.yml"), "utf8"));
  const [quick, slow, ...shards] = jobs.parts.strategy.matrix.part;
  expect([quick, slow]).toEqual(["quick", "slow"]);
  expect(shards).toEqual(shards.map((_, i) => `system ${i + 1}/${shards.length}`));
});
