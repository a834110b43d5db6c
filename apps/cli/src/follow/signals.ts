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
  /** The pending prompt, if there is one. */
  readonly pendingPrompt: () => Promise<unknown> | undefined;
  readonly onJobEnd: () => void;
  /** From the first wait for pending output on, the Job's end is polled for separately. */
  readonly onWait: (isWaiting: boolean) => void;
  /** Aborts at the first signal after the Job's end, or after its cancellation during a wait. */
  readonly stopWaiting: AbortSignal;
}

/**
 * Handles signals. On a terminal, Ctrl-C opens a prompt and a second one leaves the Job running.
 * Without a terminal the Job is cancelled, as a child process would be.
 */
export function handleSignals(
  { surroundings, client }: Context,
  view: JobView,
  options: {
    readonly choice: SignalChoice;
    /** The first signal, if it was already awaited before the Job existed. */
    readonly first: Promise<string>;
    readonly leaving: AbortController;
    readonly ask: Ask;
  },
): Handled {
  const { choice, first, leaving, ask } = options;
  const { id, namespace, spec } = view.state.job;
  let asking: Promise<Action> | undefined;
  let hasEnded = false;
  let isWaiting = false;
  const waiting = new AbortController();
  const actionFor = async (signal: string): Promise<Action> => {
    if (hasEnded && !waiting.signal.aborted) {
      waiting.abort();
      return "watch";
    }
    if (choice !== "ask") return choice;
    if (signal !== "SIGINT" || surroundings.ask === undefined) return "cancel";
    const over = new AbortController();
    const until = AbortSignal.any([over.signal, leaving.signal]);
    const ended = untilEnded(client, view, ask, until);
    return askPerson(surroundings, surroundings.ask, { name: spec.name, ended }).finally(() =>
      over.abort(),
    );
  };
  const heed = async (): Handled["left"] => {
    for (let signal = await first; ; signal = await surroundings.stopAsked()) {
      // The work had ended before the signal came.
      if (leaving.signal.aborted) return "left running";
      asking = actionFor(signal).then((action) => {
        // Printed at once, before any output that has waited for the prompt.
        if (action === "leave") leaving.abort();
        return action;
      });
      const action = await asking;
      asking = undefined;
      if (action === "leave") return "left running";
      if (action === "cancel") break;
    }
    surroundings.terminal.err(`cancelling job/${spec.name}, and waiting until it has stopped`);
    // A signal during the request takes effect once the Job is cancelled.
    const nextSignal = surroundings.stopAsked();
    await ask(() => client.cancelJob(namespace, id), leaving.signal).catch((error: unknown) => {
      // Its record is gone: it has ended.
      if (!isNotFound(error)) throw error;
    });
    await nextSignal;
    if (isWaiting && !waiting.signal.aborted) {
      waiting.abort();
      await surroundings.stopAsked();
    }
    leaving.abort();
    return "being stopped";
  };
  const onJobEnd = (): void => {
    hasEnded = true;
  };
  let isPolling = false;
  const onWait = (begins: boolean): void => {
    isWaiting = begins;
    if (!begins || hasEnded || isPolling) return;
    // A later attempt can end the Job while the output of an earlier one is pending.
    isPolling = true;
    void untilEnded(client, view, ask, leaving.signal).then((notice) => notice && onJobEnd());
  };
  const stopWaiting = waiting.signal;
  return { left: heed(), pendingPrompt: () => asking, onJobEnd, onWait, stopWaiting };
}

/** Accepts the whole word or its first letter, so that a typo cancels nothing. */
const actions = ["cancel", "leave", "watch"] as const;

/** The user's choice, or to keep watching if the Job ends first. */
async function askPerson(
  { stopAsked, terminal }: Surroundings,
  ask: NonNullable<Surroundings["ask"]>,
  { name, ended }: { readonly name: string; readonly ended: Promise<string> },
): Promise<Action> {
  const takenBack = new AbortController();
  const again = stopAsked().then(() => undefined);
  const over = ended.then((notice) => ({ notice }));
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
        terminal.err(`\n${typed.notice}`);
        return "watch";
      }
      const word = typed.trim().toLowerCase();
      const action = actions.find((one) => word === one || word === one[0]);
      if (action !== undefined) return action;
      const notice =
        word === "" ? "" : `${JSON.stringify(printable(typed.trim()))} is not an option. `;
      question = `${notice}Type c, l or w: ${choices} `;
    }
  } finally {
    takenBack.abort();
  }
}

const WAIT_SECONDS = 20;

/**
 * Resolves with a message once the Job has ended or cannot be followed. It polls separately,
 * because output is paused during the prompt.
 */
async function untilEnded(
  client: MeshClient,
  view: JobView,
  ask: Ask,
  signal: AbortSignal,
): Promise<string> {
  const { id, namespace, spec } = view.state.job;
  const notice = `job/${spec.name} has ended`;
  try {
    for (let now = await ask(() => client.job(namespace, id), signal); ;) {
      const { job, tasks } = now.state;
      const last = tasks.at(-1);
      const isOver = last === undefined || isTerminalTask(last.actualStatus);
      if (isOver || isTerminalJob(job.status)) return notice;
      const wait = { endOf: tasks.length, waitSeconds: WAIT_SECONDS, signal };
      now = await ask(() => client.job(namespace, id, wait), signal);
    }
  } catch (error) {
    // Either its record is not kept, or the code that follows the Job reports the error.
    return isNotFound(error) ? notice : "";
  }
}
