import { isTerminalJob, isTerminalTask } from "@mesh/jobs";
import type { JobView, MeshClient } from "@mesh/protocol";
import { Option } from "commander";
import type { Ask } from "../client/retry.ts";
import { isNotFound } from "../errors/report.ts";
import { printable } from "../output/paint.ts";
import type { Context } from "../runtime/command-context.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

/** What a signal does to the work that is followed. */
const signalChoices = ["ask", "cancel", "leave"] as const;
export type SignalChoice = (typeof signalChoices)[number];

export const signalOption = () =>
  new Option("--on-signal <what>", "what to do with the Job on Ctrl-C or a termination signal")
    .choices(signalChoices)
    .default("ask", "ask on a terminal, else cancel");

type Action = "cancel" | "leave" | "watch";

interface Handled {
  /** Settles when the work is to be followed no longer. */
  readonly left: Promise<"left running" | "being stopped">;
  /** While a person is being asked, what settles with the answer. */
  readonly untilAnswered: () => Promise<unknown> | undefined;
}

/**
 * Does what signals ask for: a person who presses Ctrl-C is asked, and one who presses it again
 * leaves. Without a person the work is cancelled, as a process of one's own would end.
 */
export function handleSignals(
  { s, client }: Context,
  view: JobView,
  options: {
    readonly choice: SignalChoice;
    /** The first signal, where it was waited for before there was a Job. */
    readonly first: Promise<string>;
    readonly leaving: AbortController;
    readonly ask: Ask;
  },
): Handled {
  const { choice, first, leaving, ask } = options;
  const { id, namespace, spec } = view.state.job;
  let asking: Promise<Action> | undefined;
  const actionFor = async (signal: string): Promise<Action> => {
    if (choice !== "ask") return choice;
    if (signal !== "SIGINT" || s.ask === undefined) return "cancel";
    const over = new AbortController();
    const until = AbortSignal.any([over.signal, leaving.signal]);
    const ended = untilEnded(client, view, ask, until);
    return askPerson(s, s.ask, { name: spec.name, ended }).finally(() => over.abort());
  };
  const heed = async (): Handled["left"] => {
    for (let signal = await first; ; signal = await s.stopAsked()) {
      // The work had ended before the signal came.
      if (leaving.signal.aborted) return "left running";
      asking = actionFor(signal).then((action) => {
        // At once, before anything is printed that has waited for the answer.
        if (action === "leave") leaving.abort();
        return action;
      });
      const action = await asking;
      asking = undefined;
      if (action === "leave") return "left running";
      if (action === "cancel") break;
    }
    s.terminal.err(`cancelling job/${spec.name}, and waiting until it has stopped`);
    await ask(() => client.cancelJob(namespace, id), leaving.signal).catch((error: unknown) => {
      // Its record is gone: it has ended.
      if (!isNotFound(error)) throw error;
    });
    await s.stopAsked();
    leaving.abort();
    return "being stopped";
  };
  return { left: heed(), untilAnswered: () => asking };
}

/** By the whole word or its first letter; a slip must not cancel anything. */
const actions = ["cancel", "leave", "watch"] as const;

/** What the person wants; to watch further if the work ends first, as nothing else is left. */
async function askPerson(
  { stopAsked, terminal }: Surroundings,
  ask: NonNullable<Surroundings["ask"]>,
  { name, ended }: { readonly name: string; readonly ended: Promise<string> },
): Promise<Action> {
  const takenBack = new AbortController();
  const again = stopAsked().then(() => undefined);
  const over = ended.then((said) => ({ said }));
  const choices = "(c)ancel it, (l)eave it running, or (w)atch it further?";
  let question = `\njob/${name} has not ended. ${choices} `;
  try {
    for (;;) {
      const typed = await Promise.race([ask(question, { signal: takenBack.signal }), again, over]);
      if (typed === undefined) {
        terminal.err("");
        return "leave";
      }
      if (typeof typed === "object") {
        terminal.err(`\n${typed.said}`);
        return "watch";
      }
      const word = typed.trim().toLowerCase();
      const action = actions.find((one) => word === one || word === one[0]);
      if (action !== undefined) return action;
      const said =
        word === "" ? "" : `${JSON.stringify(printable(typed.trim()))} is not an option. `;
      question = `${said}Type c, l or w: ${choices} `;
    }
  } finally {
    takenBack.abort();
  }
}

const WAIT_SECONDS = 20;

/**
 * Resolves once the Job has ended, or cannot be followed any more, with what to say of it. What is
 * printed waits for the answer of the person, so this is found out apart from it.
 */
async function untilEnded(
  client: MeshClient,
  view: JobView,
  ask: Ask,
  signal: AbortSignal,
): Promise<string> {
  const { id, namespace, spec } = view.state.job;
  const said = `job/${spec.name} has ended`;
  try {
    for (let now = await ask(() => client.job(namespace, id), signal); ; ) {
      const { job, tasks } = now.state;
      const last = tasks.at(-1);
      const isOver = last === undefined || isTerminalTask(last.actualStatus);
      if (isOver || isTerminalJob(job.status)) return said;
      const wait = { endOf: tasks.length, waitSeconds: WAIT_SECONDS, signal };
      now = await ask(() => client.job(namespace, id, wait), signal);
    }
  } catch (error) {
    // Its record is not kept; or whoever follows the Job tells what is wrong.
    return isNotFound(error) ? said : "";
  }
}
