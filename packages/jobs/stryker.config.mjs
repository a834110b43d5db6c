import { declarationsIn, mutationOptions } from "../config/stryker.mjs";

/** The retry counts: which failure is retried and when, and how attempts are counted. */
export default mutationOptions({
  mutate: [
    "src/policy/retry.ts",
    ...declarationsIn("src/lifecycle/report.ts", ["finish", "effectiveEnding"]),
    ...declarationsIn("src/lifecycle/transition.ts", ["reopen"]),
    ...declarationsIn("src/queries/next-retry.ts", ["nextRetry"]),
  ],
  properties: ["limits", "reopen", "model"],
});
