// The libraries that `npm run test:newest` installs, and the tests that use them.
import { readManifest } from "../release/workspaces.ts";

/** These tests install the packed packages, and the libraries that their folder pins. */
export const STACK_TESTS = "system/stacks";

/** The libraries that tests import from the workspace. */
export const WORKSPACE_LIBRARIES: readonly string[] = [
  "@nestjs/common",
  "@nestjs/core",
  "@nestjs/platform-express",
  "@nestjs/schedule",
  "@opentelemetry/api",
  "@opentelemetry/context-async-hooks",
  "@opentelemetry/sdk-metrics",
  "@opentelemetry/sdk-trace",
  "@photostructure/sqlite",
  "date-fns",
  "date-fns-tz",
  "drizzle-orm",
  "express",
  "fastify",
  "hono",
  "knex",
  "kysely",
  "pg",
  "valibot",
  "zod",
];

/** The tests of those libraries, by package. Each selects the files whose path starts with it. */
export const WORKSPACE_TESTS: Readonly<Record<string, readonly string[]>> = {
  cron: ["test/readme"],
  scheduler: [
    "test/by-definition",
    "test/docs/",
    "test/dashboard/chunked-body",
    "test/dashboard/document",
    "test/dashboard/protocols",
    "test/jobs/work-contracts",
    "test/monitor/gauges.",
    "test/monitor/telemetry",
    "test/stores/sqlite/transactions",
    "system/caller-transactions",
    "system/quickstart",
    "system/recipes",
    "system/sqlite-drivers",
  ],
};

/** The manual has a recipe for these older majors, beside that for the newest. */
const OLDER_MAJORS: Readonly<Record<string, string>> = {
  "@prisma/adapter-pg": "7",
  "@prisma/client": "7",
  prisma: "7",
};

/** Each library with the range that selects its newest release. An alias tests an oldest one. */
export function newestRanges(): Readonly<Record<string, string>> {
  const { dependencies: pinned = {} } = readManifest(`packages/scheduler/${STACK_TESTS}`);
  const names = [...new Set([...Object.keys(pinned), ...WORKSPACE_LIBRARIES])].sort();
  const rangeOf = (name: string): string =>
    pinned[name]?.startsWith("npm:") ? pinned[name] : (OLDER_MAJORS[name] ?? "latest");
  return Object.fromEntries(names.map((name) => [name, rangeOf(name)]));
}
