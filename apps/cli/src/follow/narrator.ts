import type { EventView, MeshClient } from "@mesh/protocol";
import { outputLines } from "../describe/job.ts";
import type { Colour, Paint } from "../output/paint.ts";
import { printableLine } from "../output/paint.ts";
import type { Clockface } from "../output/times.ts";
import { clockText, fromNow, localText, utcText } from "../output/times.ts";
import type { Terminal } from "../runtime/surroundings.ts";

interface Narrator {
  /** Marks a Job as announced, so that its creation event is not printed. */
  readonly announce: (jobName: string) => void;
  /** Prints one event, with the Job's output and its schedule's next occurrence. */
  readonly onEvent: (event: EventView) => Promise<void>;
}

/** What a narrator needs: the server to ask for details, and where and how to print. */
interface NarratorParts {
  readonly client: MeshClient;
  readonly print: (line: string) => void;
  readonly terminal: Terminal;
  readonly paint: Paint;
  readonly reader: Clockface;
  readonly now: () => number;
}

/**
 * Turns the server's events into lines, one fact each, in the order they happened. A Job that
 * its schedule has just announced is not announced again.
 */
export function createNarrator(parts: NarratorParts): Narrator {
  const announced = new Set<string>();
  return {
    announce: (jobName) => announced.add(jobName),
    async onEvent(event) {
      if (event.type === "run.created") announced.add(textOf(event, "runName") ?? "");
      if (isEcho(event, announced)) return;
      parts.print(eventLine(event, parts));
      const output = await outputOf(event, parts.client);
      for (const line of outputLines(output, parts.terminal, "out")) {
        parts.print(`${" ".repeat(16)}${parts.paint("│", "dim")} ${line}`);
      }
      if (event.type.startsWith("run.")) await printNext(event, parts);
    },
  };
}

/** `13:24:00 +01:00 Job default/hello-1 attempt 1 runs on node dev`. */
function eventLine(
  event: EventView,
  { paint, reader }: Pick<NarratorParts, "paint" | "reader">,
): string {
  const colour = colourOf(event);
  const message = printableLine(event.message);
  const time = paint(clockText(event.at, reader), "dim");
  return `${time} ${colour === undefined ? message : paint(message, colour)}`;
}

/** `next at 2026-11-30T12:25:00Z = Mon 2026-11-30 13:25:00 +01:00, in 41s`. */
export function nextText(at: number, { reader, now }: { reader: Clockface; now: number }): string {
  const local = reader.timeZone === "UTC" ? "" : ` = ${localText(at, reader)} ${reader.timeZone}`;
  return `${utcText(at)}${local}, ${fromNow(at, now)}`;
}

function isEcho(event: EventView, announced: ReadonlySet<string>): boolean {
  return event.type === "job.created" && announced.has(event.subject.name);
}

function colourOf({ type }: EventView): Colour | undefined {
  if (type.endsWith(".succeeded")) return "green";
  if (type.endsWith(".failed")) return "red";
  if (/\.(skipped|missed|expired|superseded|held|waiting)$/.test(type)) return "yellow";
  return undefined;
}

async function printNext(event: EventView, parts: NarratorParts): Promise<void> {
  const { namespace = "default", name } = event.subject;
  const view = await parts.client.cronJob(namespace, name).catch(() => undefined);
  if (view?.nextAt === undefined) return;
  const next = nextText(view.nextAt, { reader: parts.reader, now: parts.now() });
  parts.print(parts.paint(`${" ".repeat(16)}next at ${next}`, "dim"));
}

/** What the work printed last, for an event that ends it. */
async function outputOf(event: EventView, client: MeshClient): Promise<string | undefined> {
  if (event.data?.attempt !== undefined && event.type.startsWith("job.")) {
    const job = textOf(event, "jobId");
    const tasks = await client.tasks(event.subject.namespace ?? "default", { job }).catch(() => []);
    return tasks.find(({ attempt }) => attempt === event.data?.attempt)?.output;
  }
  if (event.type === "container.succeeded" || event.type === "container.failed") {
    const [module = ""] = event.subject.name.split("/");
    const runId = textOf(event, "runId");
    const runs = await client.runs({ module, limit: 20 }).catch(() => []);
    for (const run of runs) {
      if (run.kind !== "container" || !("runId" in run.record)) continue;
      if (run.record.runId === runId && "output" in run.record) return run.record.output;
    }
  }
  return undefined;
}

function textOf(event: EventView, key: string): string | undefined {
  const value = event.data?.[key];
  return typeof value === "string" ? value : undefined;
}
