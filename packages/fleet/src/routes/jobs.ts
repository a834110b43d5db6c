import { admit, checkPathName } from "../admission/manifests.ts";
import { applyCronJob, createCronJob } from "../cronjobs/apply.ts";
import {
  deleteCronJob,
  readActiveRuns,
  readCronJob,
  readCronJobs,
  readDecisions,
  resumeCronJob,
  suspendCronJob,
  triggerCronJob,
} from "../cronjobs/manage.ts";
import { readRuns } from "../cronjobs/runs.ts";
import { isReadOnly, readOnlyRefusal } from "../http/auth.ts";
import { type Routes, signalOf } from "../http/context.ts";
import {
  applyCronJobQuery,
  applyJobQuery,
  decisionsQuery,
  jobQuery,
  jobsQuery,
  listQuery,
  noBody,
  noQuery,
  outputQuery,
  parseInput,
  pruneBody,
  pruneQuery,
  resumeBody,
  runsQuery,
  tasksQuery,
  triggerBody,
} from "../http/schemas.ts";
import { readJobViews, readTasks } from "../jobs/lists.ts";
import { readOutputPage } from "../jobs/logs.ts";
import {
  applyJob,
  cancelJob,
  createJob,
  deleteJob,
  readJobView,
  waitForAttempt,
} from "../jobs/manage.ts";
import { previewPrune, prune } from "./prune.ts";

interface InNamespace {
  Params: { ns: string };
}
interface Named {
  Params: { ns: string; name: string };
}

const config = { allowsPreview: true };

/** Jobs, their tasks, and runs. */
export const jobRoutes: Routes = (app) => {
  const many = "/v1/namespaces/:ns/jobs";

  app.post<InNamespace>(many, async ({ fleet, params: { ns }, query, body }, reply) => {
    parseInput(noQuery, query);
    return reply.code(201).send(await createJob(fleet, ns, admit("Job", body)));
  });

  app.put<Named>(`${many}/:name`, { config }, async ({ fleet, params, query, body }) => {
    const { ns, name } = params;
    const { replace, dryRun, preview, owner } = parseInput(applyJobQuery, query);
    const admitted = admit("Job", body);
    checkPathName(name, admitted.manifest.name, "/name");
    const options = {
      replace: replace === "true",
      dryRun: [dryRun, preview].includes("true"),
      owner,
    };
    return applyJob(fleet, ns, admitted, options);
  });

  app.get<InNamespace>(many, async ({ fleet, params: { ns }, query }) => {
    return readJobViews(fleet, ns, parseInput(jobsQuery, query));
  });

  app.get<Named>(`${many}/:name`, async ({ fleet, params: { ns, name }, query }, reply) => {
    const { endOf, waitSeconds } = parseInput(jobQuery, query);
    if (endOf === undefined) return readJobView(fleet, ns, name);
    const signal = signalOf(reply);
    return waitForAttempt(fleet, ns, name, { attempt: endOf, waitSeconds, signal });
  });

  app.delete<Named>(`${many}/:name`, async ({ fleet, params: { ns, name }, query }, reply) => {
    parseInput(noQuery, query);
    await deleteJob(fleet, ns, name);
    return reply.code(202).send();
  });

  app.post<Named>(`${many}/:name/cancel`, async ({ fleet, params: { ns, name }, query, body }) => {
    parseInput(noQuery, query);
    parseInput(noBody, body);
    return cancelJob(fleet, ns, name);
  });

  app.get<InNamespace>("/v1/namespaces/:ns/tasks", async ({ fleet, params: { ns }, query }) =>
    readTasks(fleet, ns, parseInput(tasksQuery, query)),
  );

  app.get<{ Params: { run: string } }>(
    "/v1/output/:run",
    async ({ fleet, caller, params, query }, reply) => {
      const { secrets, ...page } = parseInput(outputQuery, query);
      if (secrets === "show" && isReadOnly(caller))
        throw readOnlyRefusal(caller, "read secret values");
      const hidesSecrets = secrets === "hide" || isReadOnly(caller);
      return readOutputPage(fleet, params.run, { ...page, hidesSecrets, signal: signalOf(reply) });
    },
  );

  app.get("/v1/runs", async ({ fleet, query }) => readRuns(fleet, parseInput(runsQuery, query)));
};

export const cronJobRoutes: Routes = (app) => {
  const many = "/v1/namespaces/:ns/cronjobs";
  const one = `${many}/:name`;

  app.post<InNamespace>(many, async ({ fleet, params: { ns }, query, body }, reply) => {
    parseInput(noQuery, query);
    return reply.code(201).send(await createCronJob(fleet, ns, admit("CronJob", body)));
  });

  app.put<Named>(one, { config }, async ({ fleet, params: { ns, name }, query, body }) => {
    const { dryRun, preview, owner } = parseInput(applyCronJobQuery, query);
    const admitted = admit("CronJob", body);
    checkPathName(name, admitted.manifest.name, "/name");
    const storesNothing = dryRun === "true" || preview === "true";
    return applyCronJob(fleet, ns, admitted, { dryRun: storesNothing, owner });
  });

  app.get("/v1/owners", async ({ fleet, query }) => {
    parseInput(noQuery, query);
    return { cronJobs: await fleet.scheduler.schedules.owners() };
  });

  app.post<InNamespace>(
    "/v1/namespaces/:ns/prune",
    { config },
    async ({ fleet, params, query, body }) => {
      const run = parseInput(pruneQuery, query).preview === "true" ? previewPrune : prune;
      return run(fleet, params.ns, parseInput(pruneBody, body));
    },
  );

  app.get<InNamespace>(many, async ({ fleet, params: { ns }, query }) => {
    return readCronJobs(fleet, ns, parseInput(listQuery, query));
  });

  app.get<Named>(one, async ({ fleet, params: { ns, name }, query }) => {
    parseInput(noQuery, query);
    return readCronJob(fleet, ns, name);
  });

  app.delete<Named>(one, async ({ fleet, params: { ns, name }, query }, reply) => {
    parseInput(noQuery, query);
    return reply.code(202).send(await deleteCronJob(fleet, ns, name));
  });

  app.post<Named>(`${one}/suspend`, async ({ fleet, params: { ns, name }, query, body }) => {
    parseInput(noQuery, query);
    parseInput(noBody, body);
    return suspendCronJob(fleet, ns, name);
  });

  app.post<Named>(`${one}/resume`, async ({ fleet, params: { ns, name }, query, body }) => {
    parseInput(noQuery, query);
    return resumeCronJob(fleet, ns, name, parseInput(resumeBody, body ?? undefined));
  });

  app.post<Named>(`${one}/trigger`, async ({ fleet, params: { ns, name }, query, body }) => {
    parseInput(noQuery, query);
    return triggerCronJob(fleet, ns, name, parseInput(triggerBody, body ?? undefined));
  });

  app.get<Named>(`${one}/active-runs`, async ({ fleet, params: { ns, name }, query }) => {
    parseInput(noQuery, query);
    return readActiveRuns(fleet, ns, name);
  });

  app.get<Named>(`${one}/decisions`, async ({ fleet, params: { ns, name }, query }) => {
    return readDecisions(fleet, ns, name, parseInput(decisionsQuery, query));
  });
};
