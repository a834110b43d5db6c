import { compareManifests, type JobManifest, type Manifest } from "@mesh/declaration";
import type { ApplyAnswer, Deletion } from "@mesh/protocol";
import { isApiError } from "@mesh/protocol";
import type { Command } from "commander";
import { describeChanges, valueLines } from "../../describe/changes.ts";
import { deletionLines } from "../../describe/effects.ts";
import { badInput, CommandError } from "../../errors/command-error.ts";
import { frameLines, refused } from "../../errors/report.ts";
import { nameOfJob } from "../../follow/job.ts";
import { resolveNames } from "../../import/resolve-names.ts";
import {
  fileOption,
  filesOf,
  type GivenFiles,
  type GivenManifest,
  manifestName,
  readGoodManifests,
  recursiveOption,
  unpinnedFrames,
} from "../../input/manifest-files.ts";
import { examples } from "../../output/help.ts";
import { oneByOne, type Step, type StepResult } from "../../runtime/batch.ts";
import type { Context } from "../../runtime/command-context.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";
import {
  checkOwnerOptions,
  deletionData,
  NOTHING_APPLIED,
  NOTHING_PRUNED,
  type OwnerOptions,
  ownerOption,
  previewPrune,
  pruneOptions,
} from "./prune.ts";

interface ApplyOptions extends GivenFiles, OwnerOptions {
  readonly replace: boolean;
  readonly dryRun: boolean;
}

/** `mesh apply`, `mesh create`: both send only when every manifest of every file is right. */
export function addApplyCommands(program: Command, surroundings: Surroundings): void {
  addApply(program, surroundings);
  addCreate(program, surroundings);
}

function addApply(program: Command, surroundings: Surroundings): void {
  program
    .command("apply")
    .description("Create or update Jobs, CronJobs and modules from manifests")
    .argument("[file...]", "additional files, for example from *.yaml")
    .option(...fileOption)
    .addOption(recursiveOption())
    .option("--dry-run", "preview the changes without applying them", false)
    .option("--replace", "replace a finished Job with the same name and a different spec", false)
    .option(...ownerOption)
    .option("--prune", "delete what the owner applied in the namespace, and the files lack", false)
    .addHelpText("after", "\nA file may hold several documents (---): Module, Job, CronJob.")
    .addHelpText(
      "after",
      examples(
        "mesh apply -f backup.yaml --dry-run  # preview the changes and next runs",
        "mesh apply -f schedules/             # every manifest of a folder",
        "mesh apply -f schedules/ --prune --owner infra",
        "mesh apply -f - < backup.yaml",
      ),
    )
    .action(async (more: string[], options: ApplyOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const files = filesOf("apply", options, more);
      const read = await readGoodManifests(files, surroundings, options);
      checkOwnerOptions(options, read);
      const given = await resolveNames(context, read);
      // The preview refuses an old server and another owner's CronJob before anything changes.
      const previewed = await previewPrune(context, given, options);
      if (options.prune) await checkJobs(context, given, options);
      const changed: Manifest[] = [];
      const steps = given.map(({ manifest }): Step => {
        const run = async () => {
          const response = await applyOne(context, manifest, options);
          if (response.outcome !== "unchanged") changed.push(manifest);
          return describeResult(context, manifest, response, options);
        };
        return { name: manifestName(manifest), run };
      });
      let isApplied = false;
      try {
        await oneByOne(context, steps, "applied", () => {
          isApplied = true;
          return pruneOthers(context, given, previewed, options);
        });
      } finally {
        if (options.prune && !isApplied) surroundings.terminal.err(NOTHING_PRUNED);
        warnOfUnpinned(context, changed);
        if (options.dryRun && !context.json) surroundings.terminal.out(nothingDone);
      }
    });
}

function addCreate(program: Command, surroundings: Surroundings): void {
  program
    .command("create")
    .description("Create Jobs and CronJobs; fail if the name is in use")
    .argument("[file...]", "additional files, for example from *.yaml")
    .option(...fileOption)
    .addOption(recursiveOption())
    .addHelpText("after", examples("mesh create -f import.yaml"))
    .action(async (more: string[], options: GivenFiles, command: Command) => {
      const context = contextOf(command, surroundings);
      const read = await readGoodManifests(filesOf("create", options, more), surroundings);
      const manifests = (await resolveNames(context, read)).map(({ manifest }) => manifest);
      const steps = manifests.map((manifest): Step => {
        if (manifest.kind === "Module") {
          const help = "use mesh apply -f";
          throw badInput("usage.create", "a module is applied, not created", help);
        }
        const name = manifestName(manifest);
        const run = async () => ({
          data: await createOne(context, manifest),
          lines: [`${name} ${context.paint("created", "green")}`],
        });
        return { name, run };
      });
      warnOfUnpinned(context, manifests);
      await oneByOne(context, steps, "created");
    });
}

function warnOfUnpinned({ paint, surroundings }: Context, manifests: readonly Manifest[]): void {
  for (const line of frameLines(unpinnedFrames(manifests), paint)) surroundings.terminal.err(line);
}

const nothingDone = "This was a dry run: nothing on the server has changed.";

async function applyOne(
  context: Context,
  manifest: Manifest,
  { replace, dryRun, owner }: ApplyOptions,
): Promise<ApplyAnswer> {
  const { client, namespace } = context;
  const options = { dryRun: dryRun || undefined, owner };
  switch (manifest.kind) {
    case "Module":
      return client.applyModule(manifest, { ...options, ...(owner && { namespace }) });
    case "Job":
      return client
        .applyJob(namespace, manifest, { ...options, replace: replace || undefined })
        .catch((error: unknown) => rejectJob(context, manifest, error));
    case "CronJob":
      return client.applyCronJob(namespace, manifest, options);
  }
}

/** Throws if a Job would be refused: without the prune, a renamed CronJob would then run twice. */
async function checkJobs(
  context: Context,
  given: readonly GivenManifest[],
  options: ApplyOptions,
): Promise<void> {
  for (const { manifest } of given.filter((one) => one.manifest.kind === "Job")) {
    await applyOne(context, manifest, { ...options, dryRun: true }).catch((error: unknown) => {
      context.surroundings.terminal.err(NOTHING_APPLIED);
      throw error;
    });
  }
}

async function pruneOthers(
  context: Context,
  given: readonly GivenManifest[],
  previewed: readonly Deletion[],
  { prune, owner, dryRun }: ApplyOptions,
): Promise<readonly StepResult[]> {
  const { client, namespace, paint } = context;
  if (!prune || owner === undefined) return [];
  const deletions = dryRun
    ? previewed
    : (await client.prune(namespace, pruneOptions(owner, given))).deletions;
  return deletions.map((deletion) => {
    const data = { ...deletionData(deletion), outcome: "pruned", ...(dryRun && { dryRun }) };
    const title = `${data.name} ${paint(dryRun ? "would be pruned" : "pruned", "yellow")}`;
    return { data, lines: [title, ...deletionLines(context, deletion).map((line) => `  ${line}`)] };
  });
}

/** Adds the differences to the error for a Job that already exists with another definition. */
async function rejectJob(context: Context, manifest: JobManifest, error: unknown): Promise<never> {
  if (!isApiError(error) || !["job.active", "job.differs"].includes(error.error.code)) throw error;
  const { state } = await context.client.job(context.namespace, manifest.name);
  const { changes } = compareManifests({ kind: "Job", ...state.job.spec }, manifest);
  const name = manifestName(manifest);
  const frame = [`${name} differs`, ...valueLines(context, changes).map((line) => `  ${line}`)];
  throw new CommandError({ ...refused(error, name).failure, frames: [frame.join("\n")] });
}

async function createOne(
  { client, namespace }: Context,
  manifest: Exclude<Manifest, { readonly kind: "Module" }>,
): Promise<object> {
  if (manifest.kind === "Job") {
    const view = await client.createJob(namespace, manifest);
    return { ...nameOfJob(view), ...view };
  }
  const view = await client.createCronJob(namespace, manifest);
  return { kind: "CronJob", name: manifest.name, id: view.schedule.uid, ...view };
}

function describeResult(
  context: Context,
  manifest: Manifest,
  response: ApplyAnswer,
  { dryRun }: { readonly dryRun: boolean },
): StepResult {
  const { outcome } = response;
  const isSame = outcome === "unchanged";
  const text = dryRun && !isSame ? `would be ${outcome}` : outcome;
  const { data, lines } = describeChanges(context, manifest, response);
  return {
    data: { outcome, ...(dryRun ? { dryRun } : {}), ...data },
    lines: [`${manifestName(manifest)} ${context.paint(text, isSame ? "dim" : "green")}`, ...lines],
  };
}
