import { describe, expect, it } from "vitest";
import { ratio, summary, updatePage } from "../../bench/base/tables.ts";
import { createTally, jobAt } from "../../bench/libraries/load.ts";

const rates = (...values: number[]) => values.map((perSecond) => ({ perSecond }));

async function tallyOf(...indexes: number[]) {
  const tally = createTally(3);
  for (const index of indexes) await tally.handler(jobAt(index).input);
  return tally;
}

describe("a benchmark run", () => {
  it("fails when a Job ran twice, even if the total is right or it was cut off", async () => {
    const tally = await tallyOf(0, 1, 1);
    expect(() => tally.verify(false)).toThrow("Job 1 of 3 ran 2 times");
    expect(() => tally.verify(true)).toThrow("Job 1 of 3 ran 2 times");
  });

  it("may miss a Job only if it was cut off", async () => {
    const tally = await tallyOf(0, 2);
    expect(() => tally.verify(false)).toThrow("Job 1 of 3 ran 0 times");
    expect(() => tally.verify(true)).not.toThrow();
  });
});

describe("the benchmark report", () => {
  it("shows the median and a cutoff", () => {
    expect(summary(rates(900, 10_000, 2000))).toBe("2 000");
    expect(summary([...rates(100), { perSecond: 300, cutOffAt: 9 }])).toBe("200 †");
  });

  it("compares with the peer that has the highest median", () => {
    expect(ratio(rates(100), [rates(10, 20, 900), rates(400)])).toBe("0.25");
  });

  it("replaces the measured parts, and keeps the others and their subsections", () => {
    const layout = { introduction: "# T", headings: ["## A", "### B", "## C"] };
    const page = "# Old\n\n## A\n\nold\n\n### B\n\nb\n\n## C\n\nold\n";
    expect(updatePage(page, "## A\n\na\n\n## C\n\nc", layout)).toBe(
      "# T\n\n## A\n\na\n\n### B\n\nb\n\n## C\n\nc\n",
    );
  });

  it("drops a part that no section writes, and marks one without figures", () => {
    const layout = { introduction: "# T", headings: ["## A"] };
    expect(updatePage("## Gone\n\nold\n", "", layout)).toBe("# T\n\n## A\n\nNot measured.\n");
  });
});
