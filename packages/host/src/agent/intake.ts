import { createHash } from "node:crypto";
import type { NodeStatus, PollAnswer, PollRequest } from "@mesh/protocol";
import type { Journal } from "../journal/journal.ts";
import type { Problem, Reconciler } from "../modules/reconciler.ts";
import type { Services } from "../modules/services.ts";
import type { StepSecrets } from "../modules/step-secrets.ts";
import { validateDeclaration } from "../modules/validate.ts";
import type { Log } from "../runtime/log.ts";
import type { HostSettings } from "../runtime/settings.ts";
import type { Tasks } from "../tasks/runner.ts";
import type { Health } from "./health.ts";

/** Validates the server's desired state, passes it on, and reports the node's status. */
export interface Intake {
  /** Applies a poll's response. Returns whether all of it was accepted. */
  take(response: PollAnswer): boolean;
  /**
   * The generation of the declaration that was sent last, accepted or rejected: the server need not
   * send that one again.
   */
  generation(): number;
  /** The accepted modules, with which a restored server tells what the node has. */
  modules(): PollRequest["modules"];
  status(): NodeStatus;
}

export interface IntakeContext {
  readonly journal: Journal;
  readonly reconciler: Reconciler;
  readonly services: Services;
  readonly tasks: Tasks;
  readonly stepSecrets: StepSecrets;
  readonly health: Health;
  readonly settings: HostSettings;
  readonly log: Log;
  readonly onChange: () => void;
}

/** Servers limit the size of a heartbeat, so problems are capped in number and length. */
const MAX_PROBLEMS = 100;
const MAX_MESSAGE_LENGTH = 1024;

export function createIntake(context: IntakeContext): Intake {
  const { reconciler, services, tasks, stepSecrets } = context;
  let refusal: Problem | undefined;
  let refused: number | undefined;
  return {
    take: (response) => {
      // Secrets come first, because the declaration can start a run-once step at once.
      if (response.stepSecrets !== undefined) stepSecrets.take(response.stepSecrets);
      if (response.declaration !== undefined) {
        refusal = takeDeclaration(context, response.declaration);
        refused = refusal === undefined ? undefined : generationOf(response.declaration);
        if (refusal !== undefined) context.onChange();
      }
      stepSecrets.save();
      return tasks.take(response);
    },
    generation: () => refused ?? reconciler.progress().generation,
    modules: () =>
      (context.journal.declaration()?.modules ?? []).map(({ module, resources }) => {
        const hashes = resources.map(({ hash }) => hash).join();
        return { module, hash: createHash("sha256").update(hashes).digest("hex") };
      }),
    status: () => {
      const { generation, applied, problems } = reconciler.progress();
      const crashLoops = services.crashLoops().map(({ module, container, message }) => ({
        module,
        key: `container:${container}`,
        code: "service.keeps-ending",
        message,
      }));
      const all = [...problems, ...crashLoops, ...(refusal === undefined ? [] : [refusal])];
      const unhealthy = context.health.problem();
      return {
        generation,
        applied,
        current: applied && all.length === 0,
        problems: truncated(all),
        ...(unhealthy === undefined ? {} : { unhealthy }),
      };
    },
  };
}

function truncated(all: readonly Problem[]): Problem[] {
  const problems = all.slice(0, MAX_PROBLEMS).map((problem) => ({
    ...problem,
    message: problem.message.slice(0, MAX_MESSAGE_LENGTH),
  }));
  const more = all.length - problems.length;
  if (more > 0) problems.push({ module: "*", code: "more", message: `and ${more} more` });
  return problems;
}

/** Passes on a declaration that the bound allows. A rejected one changes nothing. */
function takeDeclaration(
  { reconciler, settings, log }: IntakeContext,
  value: unknown,
): Problem | undefined {
  const { generation } = reconciler.progress();
  const validated = validateDeclaration(value, { bound: settings.bound, generation });
  if (validated.ok) {
    reconciler.take(validated.declaration);
    return undefined;
  }
  const { code, message, diagnostics } = validated.refusal;
  const places = diagnostics.slice(0, 20).map((one) => `${one.code} ${one.pointer}`.slice(0, 200));
  log.error({ code, places }, `declaration rejected: ${message}`);
  return { module: moduleAt(value, diagnostics[0]?.pointer), code, message };
}

function generationOf(declaration: unknown): number | undefined {
  const found = (declaration as { generation?: unknown } | null)?.generation;
  return Number.isSafeInteger(found) && (found as number) >= 0 ? (found as number) : undefined;
}

/** The module that a refusal is about, if it is about one. */
function moduleAt(value: unknown, pointer: string | undefined): string {
  const index = /^\/modules\/([0-9]+)/.exec(pointer ?? "")?.[1];
  const modules = (value as { modules?: unknown } | null)?.modules;
  if (index === undefined || !Array.isArray(modules)) return "*";
  const name: unknown = modules[Number(index)]?.module;
  return typeof name === "string" && name !== "" ? name.slice(0, 253) : "*";
}
