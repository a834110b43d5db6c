// A user's service that imports every entry point. stacks-bundles.test.ts bundles and runs it.
import { createScheduler } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { memoryStore } from "@mesh/scheduler/testing";

export const entries = { postgresStore };

async function main(): Promise<void> {
  const store = process.argv.includes("sqlite") ? sqliteStore(":memory:") : memoryStore(Date.now);
  const work = { mail: () => console.log("handled") };
  const scheduler = createScheduler({ store, work, authorize: () => true, onEvent() {} });
  await scheduler.start();
  const { id } = await scheduler.enqueue({ work: "mail" });
  while ((await scheduler.job(id))?.status !== "succeeded") {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  for (const path of ["", "page.js", "page.css", "api/jobs"]) {
    const response = await scheduler.handler(new Request(`http://localhost/${path}`));
    if (response.ok && (await response.text()).length > 50) console.log(`served /${path}`);
  }
  await scheduler.stop();
}

main().catch((error) => console.log(error.code ?? error));
