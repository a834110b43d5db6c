// The entry point of `mesh cron …`. It is bundled alone into one CommonJS file, which loads much
// faster than the ES modules that the other commands share.
import { addCronCommand } from "./commands/local/cron.ts";
import { runCommandLine } from "./runtime/command-line.ts";
import { runInProcess } from "./runtime/process.ts";

void runInProcess((argv, surroundings) =>
  runCommandLine(argv, surroundings, (program) => addCronCommand(program, surroundings)),
);
