import type { Command } from "commander";
import { findByName } from "../../client/find-by-name.ts";
import { parseName } from "../../client/names.ts";
import { claimLines } from "../../describe/claim.ts";
import { cronJobLines } from "../../describe/cron-job.ts";
import { jobLines } from "../../describe/job.ts";
import { moduleLines } from "../../describe/module.ts";
import { nodeLines } from "../../describe/node.ts";
import { recentEvents } from "../../follow/events.ts";
import { parseResource } from "../../input/resources.ts";
import { examples } from "../../output/help.ts";
import type { Context } from "../../runtime/command-context.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** A claim often has the name of its Job, so it is not looked up by name alone. */
const foundByName = ["jobs", "cronjobs", "modules", "nodes"] as const;
const described = [...foundByName, "claims"] as const;

/** `mesh describe WHAT NAME`: one object in full, with the reason for its status. */
export function addDescribeCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("describe")
    .description("Show the state and history of a Job, CronJob, module, node or claim")
    .argument("<what|name>", "job | cronjob | module | node | claim")
    .argument("[name]", "resource name")
    .addHelpText("after", "\nThe kind can be omitted if the name is unique, except for a claim.")
    .addHelpText(
      "after",
      examples(
        "mesh describe nightly-dump",
        "mesh describe cronjob nightly-dump",
        "mesh describe node/web-1",
      ),
    )
    .action(async (what: string, name: string | undefined, _: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const kinds = name === undefined ? described : [parseResource(what, described)];
      const named = parseName(context, name ?? what, kinds);
      const kind = name === undefined ? named.resource : kinds[0];
      await describe(named.context, kind ?? (await kindOf(context, what)), named.name);
    });
}

async function kindOf(context: Context, name: string) {
  const { client, namespace } = context;
  const ask = {
    jobs: () => client.job(namespace, name),
    cronjobs: () => client.cronJob(namespace, name),
    modules: () => client.module(name),
    nodes: () => client.node(name),
  };
  const typed = { name, command: "describe", all: "Job, CronJob, module or node" };
  return findByName(context, foundByName, typed, async (kind) => {
    await ask[kind]();
    return kind;
  });
}

async function describe(
  context: Context,
  resource: (typeof described)[number],
  name: string,
): Promise<void> {
  const { client, namespace } = context;
  switch (resource) {
    case "jobs": {
      const job = await client.job(namespace, name);
      const [last] = await client.tasks(namespace, { job: job.state.job.id, limit: 1 });
      const output = last?.output;
      const { id } = job.state.job;
      const events = await recentEvents(
        client,
        ({ subject, data }) => subject.kind === "job" && data?.jobId === id,
      );
      const data = { ...job, ...(output === undefined ? {} : { output }), events };
      return show(context, data, () =>
        jobLines(context, job, { output, events, lastAttempt: last }),
      );
    }
    case "cronjobs": {
      const cronJob = await client.cronJob(namespace, name);
      const decisions = await client.decisions(namespace, name, { limit: 1 });
      const runs = await client.runs({ namespace, schedule: name, limit: 10 });
      const { pause } = await client.about();
      return show(context, { ...cronJob, ...(pause && { pause }), decisions, runs }, () =>
        cronJobLines(context, cronJob, { decisions, runs, pause }),
      );
    }
    case "modules": {
      const module = await client.module(name);
      const runs = await client.runs({ module: name, limit: 10 });
      const nodes = (await client.nodes()).filter(({ node }) => module.nodes.includes(node));
      return show(context, { ...module, runs }, () =>
        moduleLines(context, module, { runs, nodes }),
      );
    }
    case "nodes": {
      const node = await client.node(name);
      const events = await recentEvents(
        client,
        ({ subject }) => subject.kind === "node" && subject.name === name,
      );
      const claims = await context.client.nodeClaims(name);
      return show(context, { ...node, claims, events }, () =>
        nodeLines(context, node, { claims, events }),
      );
    }
    case "claims": {
      const claim = await client.claim(namespace, name);
      const events = await recentEvents(
        client,
        ({ subject }) =>
          subject.kind === "claim" && subject.namespace === namespace && subject.name === name,
      );
      return show(context, { ...claim, events }, () => claimLines(context, claim, events));
    }
  }
}
