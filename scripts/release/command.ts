import { execFile, execFileSync } from "node:child_process";
import { npmCommand } from "../child-process.mjs";
import { root } from "./workspaces.ts";

export interface CommandOptions {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
}

const TIMEOUT_MS = 30 * 60_000;

/** Returns a command's stdout; rejects with all its output unless it exits with 0. */
export function run(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { cwd: root, timeout: TIMEOUT_MS, ...options }, (error, stdout) =>
      error ? reject(new Error(`${error.message}${stdout}`)) : resolve(stdout),
    ).stdin?.end();
  });
}

/** Runs npm on this terminal, where it can prompt, for example for a one-time password. */
export function runNpmAttached(args: readonly string[]): void {
  // `npm run` exports this setting, and an install refuses it as a variable.
  const env = { ...process.env, npm_config_allow_scripts: undefined };
  execFileSync(...npmCommand(args), { cwd: root, env, stdio: "inherit" });
}

/** Runs a script's body, and reports a failure without a stack trace. */
export async function main(body: () => Promise<void>): Promise<void> {
  try {
    await body();
  } catch (error) {
    console.error(`error: ${(error as Error).message}`);
    process.exitCode = 1;
  }
}
