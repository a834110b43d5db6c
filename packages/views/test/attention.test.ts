import { expect, it } from "vitest";
import { type Attention, describeAttention } from "../src/index.ts";

const time = (at: number) => new Date(at).toISOString().slice(11, 16);
const failure: Attention = {
  kind: "failed",
  namespace: "default",
  work: "backup",
  firstAt: "2026-01-01T01:00:00Z",
  lastAt: "2026-01-01T03:00:00Z",
  count: 1,
  countIsExact: true,
  message: "disk full\nat line 2",
};

it.each<[Partial<Attention>, string]>([
  [{ jobId: "backup-1", attempts: 3 }, "backup-1 failed at 03:00, after 3 attempts"],
  [{ failedAt: "2026-01-01T05:00:00Z" }, "backup failed at 05:00"],
  [
    { failedAt: "2026-01-01T05:00:00Z", count: 2 },
    "backup failed 2 times; the newest Job failed at 05:00",
  ],
  [{ jobId: "backup-1", count: 2 }, "backup failed 2 times, from 01:00 to 03:00"],
  [
    { kind: "missed", schedule: "sync", count: 9, countIsExact: false },
    "sync did not run more than 9 times, from 01:00 to 03:00",
  ],
  [{ kind: "waiting", work: "", count: 2 }, "2 Jobs have waited for a node since 01:00"],
  [{ kind: "waiting", schedule: "sync", count: 2 }, "sync has waited for a node since 01:00"],
  [
    { kind: "waiting", condition: "rateLimited", jobId: "backup-1" },
    "backup-1 has been rate limited since 01:00",
  ],
  [
    { kind: "waiting", condition: "rateLimited", jobId: "backup-1", count: 3, countIsExact: false },
    "backup has been rate limited since 01:00, for at least 3 Jobs",
  ],
  [{ kind: "problem" }, "backup cannot be evaluated"],
  [{ kind: "problem", condition: "blocked" }, "backup has been blocked since 01:00"],
  [{ kind: "node", condition: "lost", work: "n1" }, "n1 is lost, last seen 01:00"],
])("%j is: %s", (fields, sentence) => {
  const { subject, summary } = describeAttention({ ...failure, ...fields }, { time });
  expect(`${subject} ${summary}`).toBe(sentence);
});

it("uses the caller's formats, the exit code and the message's first line", () => {
  const text = describeAttention(
    { ...failure, count: 2, exitCode: 3 },
    { time, latestTime: (at) => `${time(at)} today`, work: (name) => name.toUpperCase() },
  );
  expect(text).toEqual({
    subject: "BACKUP",
    summary: "failed 2 times, from 01:00 to 03:00 today",
    exit: "exit code 3",
    detail: "disk full",
  });
});
