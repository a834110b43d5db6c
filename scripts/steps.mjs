// One line a step, with its time; what a failed one printed follows in full.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { capture, withoutNoise } from "./child-process.mjs";

export const root = join(fileURLToPath(import.meta.url), "../..");
export const tool = (name) => join(root, "node_modules", ".bin", name);

/**
 * Runs `[name, command, args, options]` steps in order, `concurrency` at a time, and returns
 * whether each passed. After a signal no step starts, and the rest count as failed.
 */
export async function runSteps(steps, concurrency) {
  const queue = [...steps];
  const outcomes = [];
  let isInterrupted = false;
  const work = async () => {
    while (queue.length > 0 && !isInterrupted) {
      const result = await step(...queue.shift());
      isInterrupted ||= result.isInterrupted;
      outcomes.push(result.passed);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  for (const [name] of queue) report(false, name, 0, "not started");
  return [...outcomes, ...queue.map(() => false)];
}

/**
 * Runs one step and prints its line, followed by the result of `note`. Returns its output and
 * whether it passed: it exited with 0, was not interrupted, and `isComplete` returns true.
 */
export async function step(name, command, args, stepOptions = {}) {
  const { note = () => "", isComplete = () => true, ...options } = stepOptions;
  const onAlive = (seconds) => console.log(`  … ${name}, ${seconds} s`);
  const result = await capture(command, args, { cwd: root, onAlive, ...options });
  const passed = result.code === 0 && isComplete();
  report(passed, name, result.seconds, result.isInterrupted ? "interrupted" : note());
  if (!passed) console.log(`\n${indent(withoutNoise(result.output).trimEnd())}\n`);
  return { ...result, passed };
}

function report(passed, name, seconds, note) {
  const time = `${seconds.toFixed(1)} s`.padStart(8);
  console.log(`  ${passed ? "ok  " : "FAIL"} ${name.padEnd(34)}${time}${note && `   ${note}`}`);
}

function indent(text) {
  return text.replace(/^/gm, "    ");
}
