import { describe, expect, it } from "vitest";
import { at, cronJob, errorsOf, IMAGE, only, reported, said } from "./manifests.ts";

const deadlineOf = (fields: object) => at(only(cronJob(fields)), "spec", "startingDeadlineSeconds");

describe("the starting deadline", () => {
  it.each(["Allow", "Forbid", "Replace"])("is exported unchanged under %s", (concurrencyPolicy) => {
    for (const missed of [undefined, "Latest"]) {
      for (const startingDeadlineSeconds of [undefined, 10, 61, 21_600]) {
        const fields = { concurrencyPolicy, missed, startingDeadlineSeconds };
        expect(deadlineOf(fields)).toBe(startingDeadlineSeconds);
        expect(only(cronJob(fields)).spec).toMatchObject({ concurrencyPolicy });
      }
    }
  });

  it.each([
    [undefined, 60],
    [30, 30],
    [900, 60],
  ])("%s becomes %s with missed: None, which starts no run a minute late", (given, exported) => {
    const fields = { missed: "None", startingDeadlineSeconds: given };
    expect(deadlineOf(fields)).toBe(exported);
    expect(reported(cronJob(fields)).join()).not.toContain("backlog");
  });

  it("is refused under 10 s", () => {
    expect(errorsOf(cronJob({ startingDeadlineSeconds: 5 }))).toEqual([
      "error kubernetes.deadline /startingDeadlineSeconds",
    ]);
  });
});

describe("several missed runs", () => {
  const jobTemplate = { image: IMAGE, command: ["sh", "-c", "report $MESH_SCHEDULED_AT"] };

  it("are refused if the manifest asks for them", () => {
    expect(errorsOf(cronJob({ missed: "All" }))).toEqual(["error kubernetes.backlog /missed"]);
    expect(errorsOf(cronJob({ missed: undefined, missedScheduleLimit: 5 }))).toEqual([
      "error kubernetes.backlog /missedScheduleLimit",
    ]);
  });

  describe.each(["Allow", "Forbid"])("under %s", (concurrencyPolicy) => {
    it("are a note by default", () => {
      const manifest = cronJob({ concurrencyPolicy, missed: undefined });
      expect(reported(manifest)).toContain("kubernetes.backlog /schedule");
      expect(said(manifest).includes("had to wait")).toBe(concurrencyPolicy === "Forbid");
    });

    it("are refused if each run handles its own occurrence", () => {
      const manifest = cronJob({ concurrencyPolicy, missed: undefined, jobTemplate });
      expect(errorsOf(manifest)).toEqual(["error kubernetes.backlog /jobTemplate/command"]);
      expect(said(manifest)).toContain("write missed: Latest");
    });

    it.each(["Latest", "None"])("are no difference with missed: %s", (missed) => {
      const manifest = cronJob({ concurrencyPolicy, missed, jobTemplate });
      expect(reported(manifest).join()).not.toMatch(/error|backlog|policy/);
    });
  });
});

describe("Skip", () => {
  const skipping = (fields: object) => cronJob({ concurrencyPolicy: "Skip", ...fields });

  it.each([
    [{ missed: "None" }, 10, "a run is also lost"],
    [{ missed: "None", startingDeadlineSeconds: 900 }, 60, "up to 60 s late"],
    [{ startingDeadlineSeconds: 60 }, 60, "up to 60 s late"],
  ])("with %j is Forbid with a deadline of %s s", (fields, startingDeadlineSeconds, note) => {
    const { spec } = only(skipping(fields));
    expect(spec).toMatchObject({ concurrencyPolicy: "Forbid", startingDeadlineSeconds });
    expect(said(skipping(fields))).toContain(note);
  });

  it.each([
    [{ missed: undefined }, 10],
    [{ missed: "Latest" }, 10],
    [{ startingDeadlineSeconds: 61 }, 61],
  ])("with %j is refused, since one deadline cannot skip and catch up", (fields, accepted) => {
    expect(errorsOf(skipping(fields))).toEqual(["error kubernetes.policy /concurrencyPolicy"]);
    for (const edit of [{ concurrencyPolicy: "Forbid" }, { missed: "None" }]) {
      expect(said(skipping(fields))).toContain(Object.entries(edit).flat().join(": "));
      expect(errorsOf(skipping({ ...fields, ...edit }))).toEqual([]);
    }
    const { spec } = only(skipping(fields), { accept: ["kubernetes.policy"] });
    expect(spec).toMatchObject({ startingDeadlineSeconds: accepted });
  });
});

it("Replace has a note that the old run may still be stopping", () => {
  expect(said(cronJob({ concurrencyPolicy: "Replace" }))).toContain("still stopping");
});
