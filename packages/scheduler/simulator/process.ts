import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { type HookCallbacks, promiseHooks } from "node:v8";
import { compileFunction } from "node:vm";
import * as dashboard from "@mesh/dashboard";
import { build, type Plugin } from "esbuild";
import { inlineSql, sqlFilesModule } from "../../config/inline-sql.ts";
import type { Defect } from "./defects.ts";
import type { Task, Timeline } from "./timeline.ts";

// Each simulated process evaluates its own copy of the library, in which timers, clocks and
// randomness lead to the timeline. So processes share no state, and one can crash at any point.

export type Library = typeof import("../src/index.ts") & typeof import("../src/sqlite.ts");

/** The compiled library, which each process evaluates. */
export type Program = ReturnType<typeof compileFunction>;

export interface Process {
  readonly library: Library;
  /** Like `setTimeout`. Returns the function that cancels the timer. */
  after(delayMs: number, run: () => void): () => void;
  countTimers(): number;
  isAlive(): boolean;
  /** None of its timers fires any more. */
  kill(): void;
}

const GLOBALS = [
  "setTimeout",
  "clearTimeout",
  "setInterval",
  "clearInterval",
  "setImmediate",
  "performance",
];

export async function compileLibrary(defect?: Defect): Promise<Program> {
  const { outputFiles } = await build({
    stdin: {
      contents: 'export * from "../src/index.ts"; export * from "../src/sqlite.ts";',
      resolveDir: import.meta.dirname,
    },
    bundle: true,
    plugins: [...partsOf(defect).map(withEdit), inlineSql],
    write: false,
    platform: "node",
    format: "cjs",
    logLevel: "error",
    external: ["@opentelemetry/api", "@mesh/dashboard"],
    supported: { "dynamic-import": false },
    define: {
      ...Object.fromEntries(GLOBALS.map((name) => [name, `simulated.${name}`])),
      "Date.now": "simulated.now",
      "Math.random": "simulated.random",
      "crypto.getRandomValues": "simulated.getRandomValues",
    },
  });
  return compileFunction(outputFiles[0]?.text ?? "", ["module", "require", "simulated"]);
}

/** A defect's edits, each of one file. */
export const partsOf = (defect?: Defect): readonly Defect[] =>
  defect === undefined ? [] : [defect, ...partsOf(defect.also)];

/** The path and the text of the file that has this part of a defect. */
export function sourceWith({ file, edit: [fixed, broken] }: Defect) {
  const path = join(import.meta.dirname, "../..", file);
  const parts = readFileSync(path, "utf8").split(fixed);
  if (parts.length === 2) return { path, contents: parts.join(broken) };
  throw new Error(`${file} has "${fixed}" ${parts.length - 1} times: update simulator/defects.ts`);
}

function withEdit(defect: Defect): Plugin {
  const { path, contents } = sourceWith(defect);
  // A `.sql` file reaches the bundle through the `sql-files.ts` beside it.
  const [module, code] = path.endsWith(".sql")
    ? [join(dirname(path), "sql-files.ts"), sqlFilesModule({ [basename(path)]: contents })]
    : [path, contents];
  return {
    name: "defect",
    setup: ({ onLoad }) =>
      onLoad({ filter: /\.ts$/ }, (file) =>
        file.path === module ? { contents: code, loader: "ts" } : null,
      ),
  };
}

/** `now` is the wall clock. */
export function startProcess(program: Program, timeline: Timeline, now: () => number): Process {
  const tasks = new Set<Task>();
  let isAlive = true;
  const after: Process["after"] = (delayMs, run) => {
    if (!isAlive) return () => undefined;
    const task = timeline.add(delayMs, () => {
      tasks.delete(task);
      run();
    });
    tasks.add(task);
    return () => void (tasks.delete(task) && timeline.remove(task));
  };
  const { timers, promises } = timersOf(after);
  const performance = { now: timeline.now };
  const stops = new Set<() => void>();
  // The handlers of a killed process never end, and would leave their hooks on.
  const createHook = (hooks: HookCallbacks): (() => void) => {
    const stop = promiseHooks.createHook(hooks);
    const stopOnce = (): void => void (stops.delete(stopOnce) && stop());
    stops.add(stopOnce);
    return stopOnce;
  };
  const modules: Readonly<Record<string, unknown>> = {
    "node:timers": timers,
    "node:timers/promises": promises,
    "node:perf_hooks": { performance },
    "node:v8": { promiseHooks: { createHook } },
  };
  const module = { exports: {} };
  program(module, (name: string) => modules[name] ?? requireShared(name), {
    ...timers,
    performance,
    now,
    random: timeline.random,
    getRandomValues: (bytes: Uint8Array) => bytes.map(() => timeline.random() * 256),
  });
  return {
    library: module.exports as Library,
    after,
    countTimers: () => tasks.size,
    isAlive: () => isAlive,
    kill() {
      isAlive = false;
      for (const task of tasks) timeline.remove(task);
      tasks.clear();
      for (const stop of stops) stop();
    },
  };
}

/** Any other package would keep its state from one scenario to the next. */
function requireShared(name: string): unknown {
  if (name === "@mesh/dashboard") return dashboard;
  if (name.startsWith("node:")) return createRequire(import.meta.url)(name);
  throw new Error(`${name} is not installed in a simulated process`);
}

type Callback = (...values: unknown[]) => void;

interface Timer {
  cancel(): void;
  unref(): Timer;
}

/** The parts of `node:timers` and `node:timers/promises` that the library uses. */
function timersOf(after: Process["after"]) {
  const start = (run: () => void, delayMs: number, repeats: boolean): Timer => {
    const fire = (): void => {
      if (repeats) timer.cancel = after(delayMs, fire);
      run();
    };
    const timer: Timer = { cancel: after(delayMs, fire), unref: () => timer };
    return timer;
  };
  const timed =
    (repeats: boolean) =>
    (run: Callback, delayMs = 0, ...values: unknown[]): Timer =>
      // As in Node.js, a delay that is out of range is 1 ms.
      start(() => run(...values), delayMs >= 1 && delayMs < 2 ** 31 ? delayMs : 1, repeats);
  const clear = (timer?: Timer): void => timer?.cancel();
  const timers = {
    setTimeout: timed(false),
    setInterval: timed(true),
    setImmediate: (run: Callback, ...values: unknown[]) => start(() => run(...values), 0, false),
    clearTimeout: clear,
    clearInterval: clear,
  };
  const promises = {
    scheduler: { yield: () => new Promise((resolve) => timers.setImmediate(resolve)) },
  };
  return { timers, promises };
}
