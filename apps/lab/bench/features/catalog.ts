import { backlogs } from "./rows/backlogs.ts";
import { enqueues } from "./rows/enqueues.ts";
import type { Feature, Topic } from "./rows/feature.ts";
import { integrations } from "./rows/integrations.ts";
import { latencies } from "./rows/latencies.ts";
import { management } from "./rows/management.ts";
import { schedules } from "./rows/schedules.ts";
import { steps } from "./rows/steps.ts";

export const TOPICS: readonly Topic[] = [
  latencies,
  steps,
  backlogs,
  enqueues,
  management,
  schedules,
  integrations,
];

export const FEATURES: readonly Feature[] = TOPICS.flatMap(({ features }) => features);
