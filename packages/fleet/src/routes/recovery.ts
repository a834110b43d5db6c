import { type Instant, parseInstant } from "@mesh/input";
import type { AttentionItem, AttentionView } from "@mesh/protocol";
import { callsOf } from "../cronjobs/actions.ts";
import { requireSchedule } from "../cronjobs/manage.ts";
import { keyString, type Page, type PageQuery, pageInMemory, pager } from "../db/paging.ts";
import { Refusal } from "../errors/api-error.ts";
import { type Routes, signalOf } from "../http/context.ts";
import {
  backfillBody,
  backfillQuery,
  listQuery,
  noBody,
  noQuery,
  parseInput,
  suspendAllBody,
  whyQuery,
} from "../http/schemas.ts";
import type { Fleet } from "../model/fleet.ts";
import { sendHeartbeat } from "../observability/heartbeat.ts";
import { listProblems } from "../problems/list.ts";
import { requireNamespace } from "../resources/namespaces.ts";

interface Named {
  Params: { ns: string; name: string };
}

/** Finding out what went wrong, pausing everything, and making up for lost runs. */
export const recoveryRoutes: Routes = (app) => {
  const job = "/v1/namespaces/:ns/jobs/:name";
  const cronJob = "/v1/namespaces/:ns/cronjobs/:name";

  app.get("/v1/attention", async ({ fleet, query }) =>
    readAttention(fleet, parseInput(listQuery, query)),
  );

  app.post("/v1/test-notification", async ({ fleet, query, body }, reply) => {
    parseInput(noQuery, query);
    parseInput(noBody, body);
    const [{ heartbeatUrl }, signal] = [fleet.settings, signalOf(reply)];
    const [receivers, reason] = await Promise.all([
      fleet.testReceivers(signal),
      heartbeatUrl && sendHeartbeat(heartbeatUrl, signal),
    ]);
    return { receivers, heartbeat: heartbeatUrl && { isDelivered: !reason, reason } };
  });

  app.get<Named>(`${cronJob}/why`, async ({ fleet, params: { ns, name }, query }) => {
    const { at } = parseInput(whyQuery, query);
    await requireSchedule(fleet, ns, name);
    return { why: await callsOf(fleet).why(name, { namespace: ns, at }) };
  });

  app.get<Named>(`${cronJob}/backfill`, async ({ fleet, params: { ns, name }, query }) => {
    await requireSchedule(fleet, ns, name);
    const span = parseInput(backfillQuery, query);
    const dates = await callsOf(fleet).withoutRun(name, { namespace: ns, ...span });
    return { occurrences: dates.map((date) => date.getTime()), leftOut: dates.leftOut };
  });

  app.post<Named>(`${cronJob}/backfill`, async ({ fleet, params: { ns, name }, query, body }) => {
    parseInput(noQuery, query);
    await requireSchedule(fleet, ns, name);
    const span = parseInput(backfillBody, body);
    const jobIds = await callsOf(fleet).backfill(name, { namespace: ns, ...span });
    return { jobIds, leftOut: jobIds.leftOut };
  });

  app.post<Named>(`${job}/rerun`, async ({ fleet, params: { ns, name }, query, body }) => {
    parseInput(noQuery, query);
    parseInput(noBody, body);
    await requireNamespace(fleet, ns);
    return { jobId: await callsOf(fleet).rerun(name, { namespace: ns }) };
  });

  app.post("/v1/suspend-all", async ({ fleet, query, body }) => {
    parseInput(noQuery, query);
    const options = parseInput(suspendAllBody, body ?? undefined);
    if (hasPassed(options?.until, fleet.scheduler.now())) {
      // The scheduler would change nothing, but an operator expects the suspension to hold.
      const message = "until must be in the future; a number counts as epoch milliseconds";
      throw new Refusal(400, { code: "request.invalid", message });
    }
    await callsOf(fleet).suspendAll(options);
    return {};
  });

  app.post("/v1/resume-all", async ({ fleet, query, body }) => {
    parseInput(noQuery, query);
    parseInput(noBody, body);
    await callsOf(fleet).resumeAll();
    return {};
  });
};

const PROBLEMS = pager("problems", keyString);

/**
 * The dashboard's list of problems. Its order changes as problems recur, so pages are cut by what
 * each problem is about; within a page the order is the dashboard's.
 */
async function readAttention(fleet: Fleet, query: PageQuery): Promise<Page<AttentionItem>> {
  const problems = (await listProblems(fleet, { isFresh: true })) as readonly AttentionView[];
  const counts = new Map<string, number>();
  const rows = problems.map((problem, rank) => {
    const { kind, namespace, schedule, work, module } = problem;
    const subject = JSON.stringify([kind, namespace, schedule, work, module]);
    const ordinal = counts.get(subject) ?? 0;
    counts.set(subject, ordinal + 1);
    return { problem, rank, key: subject + ordinal };
  });
  const page = pageInMemory(PROBLEMS, rows, query, ({ key }) => key);
  const items = page.items
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ problem }) => ({
      ...problem,
      firstAt: Date.parse(problem.firstAt),
      lastAt: Date.parse(problem.lastAt),
    }));
  return { ...page, items };
}

function hasPassed(time: Instant | string | undefined, now: Instant): boolean {
  if (typeof time !== "string") return time !== undefined && time <= now;
  const parsed = parseInstant(time);
  return parsed.ok && parsed.value <= now;
}
