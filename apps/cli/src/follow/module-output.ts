import type { ModuleView, StepView } from "@mesh/protocol";
import { containersOf, type ModuleContainer } from "../client/module-containers.ts";
import { type CommandError, cannot } from "../errors/command-error.ts";
import { isNotFound } from "../errors/report.ts";
import { printable } from "../output/paint.ts";
import type { Context } from "../runtime/command-context.ts";
import { type Following, printOutput } from "./output.ts";

/** Prints what was asked for, and goes on until its end if it is followed. */
export type Printer = (following: Following, isFollowed: boolean) => Promise<unknown>;

/** Selects among the runs and steps of a module. */
export interface ModuleFilter {
  readonly module: string;
  readonly container?: string | undefined;
  readonly node?: string | undefined;
  readonly runId?: string | undefined;
}

/** A run of a scheduled container, or a run-once step. */
interface ModuleRun extends Pick<StepView, "runId" | "container" | "node" | "at"> {
  readonly isActive: boolean;
  /** A step that the rest of its module waits for. */
  readonly isBlocking: boolean;
  /** What was printed, from the report of its end. A stored run can have no other output. */
  readonly output: string | undefined;
  /** Why it never started. */
  readonly failedStart: string | undefined;
}

const POLL_MS = 1_000;
/** A report has the last 4096 characters of a run's output, less half a surrogate pair. */
const REPORTED_LENGTH = 4095;

/** Finds the step that blocks a module, or else its newest run or step. Rejects if it has none. */
export async function moduleOutput(context: Context, filter: ModuleFilter): Promise<Printer> {
  const { client } = context;
  const [run] = await listRuns(context, filter);
  // Runs outlive their module; without any, an unknown name gets the usual error.
  if (run === undefined)
    return outputWithoutRun(context, await client.module(filter.module), filter);
  if (filter.container !== undefined) {
    // A container that is a service now may have runs from before.
    const view = await client.module(filter.module).catch(ignoreNotFound);
    const found =
      view && containersOf(view).find(({ resource }) => resource.name === run.container);
    if (found?.kind === "service") throw serviceError(found);
  }
  const { runId, container, node } = run;
  return async (following, isFollowed) => {
    const over = new AbortController();
    const untilOver = async (): Promise<void> => {
      const read = () => listRuns(context, { ...filter, container, node, runId });
      while ((await following.ask(read))[0]?.isActive) {
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      }
      over.abort();
    };
    if (run.failedStart !== undefined) {
      context.surroundings.terminal.err(printable(`${runId} could not start: ${run.failedStart}`));
    }
    const printing = printOutput(following, runId, isFollowed ? over.signal : undefined);
    const [hasPrinted] = await Promise.all([printing, isFollowed ? untilOver() : undefined]);
    if (hasPrinted || !run.output) return;
    if (run.output.length >= REPORTED_LENGTH) following.onIncomplete?.();
    following.print(run.output);
  };
}

/** Blocking steps first, then the newest. */
async function listRuns(context: Context, filter: ModuleFilter): Promise<readonly ModuleRun[]> {
  const { runId, ...where } = filter;
  const [runs, steps] = await Promise.all([
    context.client.runs({ ...where, limit: 1000 }),
    stepsOf(context, filter.module),
  ]);
  const scheduled = runs.flatMap((run): readonly ModuleRun[] => {
    if (run.kind !== "container" || !("runId" in run.record)) return [];
    const { record, container, node, at } = run;
    const isActive = record.outcome === "started";
    const ended = record.outcome === "started" ? undefined : record;
    return [
      { runId: record.runId, container, node, at, isActive, isBlocking: false, ...endOf(ended) },
    ];
  });
  const once = steps.map(({ record, isDeclared, ...step }): ModuleRun => {
    const isBlocking = isDeclared && record?.outcome !== "succeeded";
    return { ...step, isActive: record === undefined, isBlocking, ...endOf(record) };
  });
  const fields = ["container", "node", "runId"] as const;
  return [...scheduled, ...once]
    .filter((run) => fields.every((field) => run[field] === (filter[field] ?? run[field])))
    .sort((a, b) => Number(b.isBlocking) - Number(a.isBlocking) || b.at - a.at);
}

function endOf(
  record: Omit<NonNullable<StepView["record"]>, "outcome"> | undefined,
): Pick<ModuleRun, "output" | "failedStart"> {
  const hasNotStarted = record?.reason === "neverStarted" || record?.reason === "engineError";
  return { output: record?.output, failedStart: hasNotStarted ? record.message : undefined };
}

/** A module's run-once steps; none if it is unknown. */
export function stepsOf({ client }: Context, module: string): Promise<readonly StepView[]> {
  return client.moduleSteps(module).catch((error: unknown) => {
    if (isNotFound(error)) return [];
    throw error;
  });
}

function ignoreNotFound(error: unknown): undefined {
  if (!isNotFound(error)) throw error;
}

/** A run that is older than those listed can still be read by its id. Otherwise it says why not. */
async function outputWithoutRun(
  context: Context,
  view: ModuleView,
  filter: ModuleFilter,
): Promise<Printer> {
  const { runId } = filter;
  if (runId === undefined) throw noRunError(context, view, filter);
  const { items, isPending } = await context.client.outputPage(runId);
  if (items.length > 0 || isPending) {
    return (following) => printOutput(following, runId);
  }
  const help = `${context.lineFor(`get runs --module ${view.module}`)} lists them`;
  throw cannot("not-found", `module/${view.module} has no run ${printable(runId)}`, help);
}

function noRunError(
  { lineFor }: Context,
  view: ModuleView,
  { module, container, node }: ModuleFilter,
): CommandError {
  const all = containersOf(view);
  const wanted = all.filter(({ resource }) => resource.name === (container ?? resource.name));
  const [first] = wanted;
  if (first === undefined) {
    const names = all.map(({ resource }) => resource.name).join(", ");
    const what = container === undefined ? "containers" : `container ${printable(container)}`;
    return cannot(
      "not-found",
      `module/${module} has no ${what}`,
      names ? `it has ${names}` : undefined,
    );
  }
  if (node === undefined ? view.nodes.length === 0 : !view.nodes.includes(node)) {
    const where = node === undefined ? "any node" : `node ${printable(node)}`;
    const help =
      view.nodes.length === 0
        ? lineFor(`assign ${module} --node NODE`)
        : `it is on ${view.nodes.join(", ")}`;
    return cannot("not-found", `module/${module} is not assigned to ${where}`, help);
  }
  const ending = wanted.find(({ kind }) => kind !== "service");
  if (ending === undefined) return serviceError(first);
  if (ending.kind === "scheduled") {
    return cannot(
      "not-found",
      `${ending.path} has not run yet`,
      `${lineFor(`why ${ending.path}`)} says when it will`,
    );
  }
  const help = `${lineFor(`describe module ${module}`)} shows the state of its nodes`;
  return cannot("not-found", `the run-once step ${ending.path} has printed nothing yet`, help);
}

function serviceError({ path, module, resource }: ModuleContainer): CommandError {
  const labels = `-f label=mesh.module=${module} -f label=mesh.container=${resource.name}`;
  return cannot(
    "not-found",
    `${path} is a service, and the output of services is not sent to the server`,
    `on its node, run docker logs $(docker ps -aq ${labels}), or the same with podman; ` +
      "with raw-exec, read raw-exec/*/output in the agent's data directory",
  );
}
