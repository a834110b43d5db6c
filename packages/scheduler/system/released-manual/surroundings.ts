// What the released manual leaves to its reader: files, names, and the steps after an example.

/** The reader's own modules. The folder of each page has them. */
export const OWN_FILES: Readonly<Record<string, string>> = {
  "users.ts": "export const userOf = async (cookie?: string | null) => ({ isAdmin: !!cookie });",
  "app.module.ts": 'import { Module } from "@nestjs/common"; @Module({}) export class AppModule {}',
  "generated/client.ts": 'export * from "../../../generated/client.ts";',
  "lib/users.ts": "export const isAdmin = (cookie: string | null) => cookie !== null;",
  "lib/mail.ts": `import { defineWork } from "@mesh/scheduler";
    export const mail = defineWork({ handler() {} });`,
};

/** The names that fragments use without declaring them, which become global. */
export const CONTEXT: string = `
  import * as main from "@mesh/scheduler";
  import * as postgres from "@mesh/scheduler/postgres";
  import * as sqlite from "@mesh/scheduler/sqlite";
  import * as cron from "@mesh/cron";
  import * as tzif from "@mesh/cron/tzif";
  import driver from "pg";
  export const { createScheduler, defineWork, parseRetryAfter } = main;
  export const { PermanentError, RateLimitError, RetryAfterError } = main;
  export const { postgresStore } = postgres;
  export const { nextOccurrence } = cron;
  export const { tzifZones } = tzif;
  export const pg = driver;
  export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
  export const store = sqlite.sqliteStore("context.db");
  const names = ["mail", "report", "render", "merge", "export", "sync", "media"];
  export const work = Object.fromEntries(names.map((name) => [name, () => {}]));
  export const scheduler = createScheduler({ store, work });`;

/** The examples that others on their page import as `scheduler.ts`. */
export const SHARED: readonly string[] = [
  "docs/library/dashboard.md:23",
  "docs/library/transaction-recipes.md:6",
];

/** Code that a fragment leaves out at its first blank line. */
export const OMISSIONS: Readonly<Record<string, string>> = {
  "docs/library/handlers.md:11": "scheduler.register({ add }); await scheduler.start();",
};

interface Sequel {
  /** Code that runs after the example's last line, in its scope. */
  readonly code?: string;
  readonly prints: RegExp;
}

const SERVICE: Sequel = { prints: /(?=.*report invoice-17 \{ kind: 'one' \}).*due: nothing/s };

/** What a program that keeps running must print. */
export const SEQUELS: Readonly<Record<string, Sequel>> = {
  "README.md:84": { prints: /^report for Ada$/m },
  "packages/scheduler/README.md:10": SERVICE,
  "docs/library/quickstart.md:8": { prints: /^hello from greet/m },
  "docs/library/nestjs.md:6": { prints: /^Welcome, Ada$/m },
  "docs/library/production.md:7": {
    code: 'console.log(await (await fetch("http://127.0.0.1:" + PORT + "/healthz")).text());',
    prints: /^running$/m,
  },
  "docs/examples/embed/src/main.ts": {
    code: `await db.query((await import("node:fs")).readFileSync("../schema.sql", "utf8"));
      const headers = { "content-type": "application/json" };
      const order = { method: "POST", headers, body: '{ "total": 5 }' };
      const { status } = await fetch("http://127.0.0.1:" + PORT + "/orders/17", order);
      await scheduler.waitFor("order-17", { timeoutSeconds: 30 });
      console.log(status, (await db.query("select run from mails")).rows);`,
    prints: /^201 \[ \{ run: 'order-17' \} \]$/m,
  },
};

/** The sequel of each transaction recipe. An order that fails must leave no Job. */
export const PLACE_ORDERS: Sequel = {
  code: `const shared = await import("./scheduler.ts");
    await shared.pool.query("create table orders (id text primary key)");
    await shared.pool.query("insert into orders values ('taken')");
    await placeOrder("taken").catch(() => {});
    await placeOrder("new");
    console.log((await shared.scheduler.jobs()).items.map(({ id }) => id));`,
  prints: /^\[ 'order-new' \]$/m,
};
