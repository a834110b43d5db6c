import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { editDistance, nearestName, renameHelp } from "../src/index.ts";

const words = ["jobs", "cronjobs", "nodes", "modules"];
const policy = ["backoffLimit", "backoff", "activeDeadlineSeconds", "attemptDeadlineSeconds"];

describe("the name that a word most likely means", () => {
  it.each([
    ["jbos", words, "jobs"],
    ["cronjob", words, "cronjobs"],
    ["nod", words, "nodes"],
    ["xyz", words, undefined],
    ["", words, undefined],
    ["backoff_limit", policy, "backoffLimit"],
    ["BACKOFF-LIMIT", policy, "backoffLimit"],
    ["retries", policy, "backoffLimit"],
    ["retries", words, undefined],
    ["activeDeadline", policy, "activeDeadlineSeconds"],
    ["x".repeat(5000), policy, undefined],
    ["constructor", policy, undefined],
  ])("%j among %j is %j", (word, known, expected) => {
    expect(nearestName(word, known)).toBe(expected);
  });

  it("where other names are allowed too, only a small slip counts", () => {
    const sure = (word: string) => nearestName(word, policy, { sure: true });
    expect(sure("backofLimit")).toBe("backoffLimit");
    expect(sure("active")).toBeUndefined();
    expect(sure("backup")).toBeUndefined();
    expect(nearestName("bakof", policy)).toBe("backoff");
    expect(sure("bakof")).toBeUndefined();
  });

  it.each([
    ["dbdump", "db-dump-shop"],
    ["dump", "db-dump-shop"],
    ["sho", "shop-report"],
    ["shop-reprot", "shop-report"],
    ["d", undefined],
    ["mail", undefined],
  ])("where people choose the names, a part is enough: %j is %j", (word, expected) => {
    const names = ["db-dump-shop", "shop-report"];
    expect(nearestName(word, names, { partial: true })).toBe(expected);
    if (word === "dbdump") expect(nearestName(word, names)).toBeUndefined();
  });

  it("the help says what differs where another word does not mean quite the same", () => {
    expect(renameHelp("retries", "backoffLimit")).toBe("write backoffLimit");
    expect(renameHelp("attempts", "backoffLimit")).toMatch(/counts the retries: 2 for 3 attempts/);
    expect(renameHelp("x", undefined)).toBeUndefined();
  });
});

/** The definition: the least number of edits, tried one by one. */
function slowDistance(a: string, b: string): number {
  if (a === "" || b === "") return a.length + b.length;
  if (a[0] === b[0]) return slowDistance(a.slice(1), b.slice(1));
  const edits = [
    slowDistance(a.slice(1), b),
    slowDistance(a, b.slice(1)),
    slowDistance(a.slice(1), b.slice(1)),
  ];
  if (a[0] === b[1] && a[1] === b[0]) edits.push(slowDistance(a.slice(2), b.slice(2)));
  return 1 + Math.min(...edits);
}

it("the distance is the least number of insertions, deletions, replacements and swaps", async () => {
  const text = fc.stringMatching(/^[abc]{0,5}$/);
  await fc.assert(
    fc.property(text, text, fc.nat(6), (a, b, most) => {
      expect(editDistance(a, b, most)).toBe(Math.min(slowDistance(a, b), most));
    }),
  );
});
