import { addAbortListener } from "node:events";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { type Child, startProcess } from "../base/processes.ts";
import type { Sample } from "../base/stopwatch.ts";
import { query, type Servers } from "../base/storage.ts";
import { figure } from "../base/tables.ts";
import { isPostgres } from "../libraries/library.ts";
import { type Assignment, TASK_PROGRAM, type Task, type Work } from "../tasks/task.ts";
import type { Options } from "./options.ts";

export const TIMEOUT_MS = 600_000;

export interface Bench extends Omit<Options, "databaseUrl">, Servers {
  readonly signal: AbortSignal;
  /** The runs that failed without ending the benchmark, which then exits with an error. */
  readonly failures: string[];
  /** A process for each library, which stays warm from feature to feature. */
  readonly warmProcesses: Map<string, Child>;
}

/** A part of a results page that is measured and published on its own. */
export interface Section {
  readonly name: string;
  /** Its headings in Markdown. `run` returns what follows the first, including the others. */
  readonly headings: readonly [string, ...string[]];
  readonly workloads: readonly string[];
  /** The libraries that it measures. `run` gets the selected ones, in this order. */
  readonly libraries: readonly string[];
  /** The flags that repeat a measurement, apart from `--runs`. By default `--jobs`. */
  flags?(bench: Bench): string;
  /** Measures the workloads that `bench` selects and returns lines of Markdown. */
  run(bench: Bench): Promise<readonly string[]>;
}

export interface Case {
  readonly name: string;
  measure(): Promise<Sample>;
}

export interface Subject {
  /** The workload, which names the profile. */
  readonly name: string;
  readonly location: string;
  readonly library?: string | undefined;
}

/** Returns the samples of the case with this name. */
export type Results = (name: string) => readonly Sample[];

/** Measures every case once per round, reversing the order each round to cancel out drift. */
export async function interleave(cases: readonly Case[], rounds: number): Promise<Results> {
  const samples = new Map<string, Sample[]>(cases.map(({ name }) => [name, []]));
  for (let round = 1; round <= rounds; round += 1) {
    for (const { name, measure } of round % 2 === 1 ? cases : cases.toReversed()) {
      process.stderr.write(`${round}/${rounds} ${name} `);
      const sample = await measure();
      console.error(JSON.stringify(sample));
      samples.get(name)?.push(sample);
    }
  }
  return (name) => samples.get(name) ?? [];
}

/** Measures a worker. Without a producer, another process first enqueues the backlog. */
export async function measureWork(bench: Bench, subject: Subject, work: Work): Promise<Sample> {
  if (work.producer) return runTask(bench, subject, { ...work, kind: "work" });
  const bulk = await runTask(bench, subject, { ...work, kind: "bulk" });
  if (isPostgres(subject.location)) await query(subject.location, "analyze");
  const sample = await runTask(bench, subject, { ...work, kind: "work" });
  return { ...sample, bulkPerSecond: figure(bulk, "perSecond") };
}

export function runTask<Result = Sample>(
  bench: Bench,
  subject: Subject,
  task: Task,
): Promise<Result> {
  const assignment = assign(bench, subject, task);
  return runProgram(bench, TASK_PROGRAM, [JSON.stringify(assignment)]);
}

export function assign(bench: Bench, subject: Subject, task: Task): Assignment {
  const { meshFolder, peersFolder, profileFolder } = bench;
  const { name, location, library = "mesh" } = subject;
  const isProfiled = library.startsWith("mesh") && profileFolder !== undefined;
  return {
    target: { library, location, meshFolder, peersFolder, settings: bench.settings[library] ?? {} },
    task,
    profileFile: isProfiled ? join(profileFolder, `${name}.${task.kind}.cpuprofile`) : undefined,
  };
}

/** Runs a program in a fresh process and returns the JSON object that ends its output. */
export async function runProgram<Result = Sample>(
  bench: Bench,
  program: string | URL,
  args: readonly string[],
): Promise<Result> {
  const signal = deadline(bench, Math.ceil(bench.snapshotSeconds * 1000));
  signal.throwIfAborted();
  const options = { pipesOutput: true, compileCache: compileCacheOf(bench) };
  const child = startProcess(program, args, options);
  using _ = addAbortListener(signal, child.kill);
  const [output, error] = await Promise.all([text(child.process.stdout as Readable), child.ended]);
  signal.throwIfAborted();
  if (error) throw error;
  return JSON.parse(output.slice(output.lastIndexOf("\n{") + 1));
}

/** Returns a signal that aborts on an interrupt, or after `TIMEOUT_MS` and `extraMs`. */
export function deadline({ signal }: Bench, extraMs = 0): AbortSignal {
  const timeout = new AbortController();
  const ms = TIMEOUT_MS + extraMs;
  const expire = (): void => timeout.abort(new Error(`no reply within ${ms / 1000} s`));
  setTimeout(expire, ms).unref();
  return AbortSignal.any([signal, timeout.signal]);
}

/** Without the cache, every fresh process would strip the types of the tasks again. */
export function compileCacheOf({ peersFolder }: Bench): string {
  return join(peersFolder, "compile-cache");
}
