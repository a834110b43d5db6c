import { expect, it } from "vitest";
import { after, atlas, failed } from "./atlas.ts";

it("a Job with the greatest limit fails after 10 001 attempts (J4)", () => {
  let state = atlas({ backoffLimit: 10_000 });
  for (let attempt = 1; attempt <= 10_001; attempt++) {
    expect(state.job.status).toBe("pending");
    state = after(state, failed("09:05", { taskId: `t${attempt}`, reason: "engineError" }));
  }
  expect(state.job).toMatchObject({ status: "failed", reason: "backoffLimit", attempts: 10_001 });
  expect(state.tasks).toHaveLength(10_001);
});
