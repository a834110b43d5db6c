import {
  backfillBody,
  backfillQuery,
  listQuery,
  suspendAllBody,
  whyQuery,
} from "../src/http/schemas.ts";
import { items, list, type Operations, object, withLeftOut } from "./operations.ts";
import { querySchemas, requestSchema, type Schema } from "./schemas.ts";

const text: Schema = { type: "string" };
const cronJob = "/v1/namespaces/{ns}/cronjobs/{name}";

const DELIVERY = {
  isDelivered: { type: "boolean" },
  reason: { ...text, description: "Why it was not delivered" },
} as const;

export const RECOVERY: Operations = {
  "GET /v1/attention": {
    does: "Lists the problems that need attention",
    query: querySchemas(listQuery),
    response: items("AttentionItem"),
  },
  "POST /v1/test-notification": {
    does: "Sends a test notification to every webhook receiver, and a heartbeat to the monitor",
    response: {
      ...object({
        receivers: list({
          ...object({
            receiver: { ...text, description: "Its host, or its position such as `notify.0`" },
            format: text,
            ...DELIVERY,
          }),
          required: ["receiver", "format", "isDelivered"],
        }),
        heartbeat: { ...object(DELIVERY), required: ["isDelivered"] },
      }),
      required: ["receivers"],
    },
  },
  [`GET ${cronJob}/why`]: {
    does: "Explains an occurrence, or without `at` what the schedule would do now",
    query: querySchemas(whyQuery),
    response: object({ why: text }),
  },
  [`GET ${cronJob}/backfill`]: {
    does: "Previews a backfill: the occurrences that are known not to have run, both ends included",
    query: querySchemas(backfillQuery),
    needs: ["from", "to"],
    response: withLeftOut({ occurrences: list({ type: "integer" }) }),
  },
  [`POST ${cronJob}/backfill`]: {
    does: "Creates a run for each occurrence of the span that is known not to have run",
    body: requestSchema(backfillBody),
    response: withLeftOut({ jobIds: list(text) }),
  },
  "POST /v1/namespaces/{ns}/jobs/{name}/rerun": {
    does: "Repeats a run, a past occurrence by its run's name, or any other Job, as a new Job",
    response: object({ jobId: text }),
  },
  "POST /v1/suspend-all": {
    does: "Pauses every schedule, including those created during the pause",
    body: requestSchema(suspendAllBody),
    response: object({}),
  },
  "POST /v1/resume-all": { does: "Ends the pause of all schedules", response: object({}) },
};
