import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { FROM_SOURCES } from "../../../config/sources.ts";

const SOURCES = join(import.meta.dirname, "../../src");

/**
 * Runs a program in its own process, and returns the lines that it printed. If the process
 * outlives the program, the last line names what keeps it alive.
 */
export async function runScript(
  program: string,
  { node = process.execPath, lingerMs = 4_000 } = {},
): Promise<readonly string[]> {
  const source = `import { createScheduler } from "${SOURCES}/index.ts";
    import { postgresStore } from "${SOURCES}/postgres.ts";
    import { sqliteStore } from "${SOURCES}/sqlite.ts";
    ${program};
    setTimeout(() => {
      console.log("kept alive by", process.getActiveResourcesInfo().join());
      process.exit();
    }, ${lingerMs}).unref();`;
  const options = [...FROM_SOURCES, "--input-type=module", "-e", source];
  const { stdout } = await promisify(execFile)(node, options, { cwd: join(SOURCES, "..") });
  return stdout.split("\n").filter(Boolean);
}

/** Calls of every kind on a `scheduler` that has the handler `mail` and is never started. */
export const EVERY_CALL = `
  const get = (path) => scheduler.handler(new Request("http://localhost/api/" + path));
  await scheduler.enqueueMany(Array(600).fill({ work: "other" }));
  await scheduler.apply({ name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "mail" } });
  await scheduler.trigger("nightly");
  await scheduler.runDue();
  const { id } = await scheduler.enqueue({ work: "mail", unique: "once" });
  await scheduler.waitFor(id, { timeoutSeconds: 0.05 }).catch(({ code }) => console.log(code));
  setTimeout(() => scheduler.cancel(id), 50).unref();
  console.log((await scheduler.waitFor(id)).status);
  await Promise.all([scheduler.counts(), scheduler.jobs(), scheduler.job(id)]);
  const responses = await Promise.all(["queue/overview", "metrics", "live"].map(get));
  console.log(responses.map(({ status }) => status).join());
  await Promise.all(responses.map(({ body }) => body.cancel()));
  await scheduler.enqueue({ work: "mail" })`;

export const PRINTED_BY_EVERY_CALL = ["timeout", "cancelled", "200,200,200"];
