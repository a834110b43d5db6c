import type { Feature, Section } from "./feature.ts";
import { backlogs } from "./rows/backlogs.ts";
import { enqueues } from "./rows/enqueues.ts";
import { integrations } from "./rows/integrations.ts";
import { latencies } from "./rows/latencies.ts";
import { management } from "./rows/management.ts";
import { schedules } from "./rows/schedules.ts";
import { steps } from "./rows/steps.ts";

export const SECTIONS: readonly Section[] = [
  latencies,
  steps,
  backlogs,
  enqueues,
  management,
  schedules,
  integrations,
];

export const FEATURES: readonly Feature[] = SECTIONS.flatMap(({ features }) => features);
