import { fileURLToPath } from "node:url";
// The augmentation below needs its module, also in a project without tests.
import type {} from "vitest";
import type { ViteUserConfig } from "vitest/config";
import { type Alias, SOURCES } from "./sources.ts";

declare module "vitest" {
  interface ProvidedContext {
    aliases: readonly Alias[];
  }
}

const at = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/**
 * Files that explore a state space, run many Jobs or the compiler, start processes, wait in real
 * time or start a server for each test, by workspace. `npm test` leaves them to
 * `npm run test:slow`; plain `vitest` runs all.
 */
const SLOW: Readonly<Record<string, readonly string[]>> = {
  scripts: [
    "declarations",
    "boundaries",
    "build-a-scheduler",
    "examples",
    "not-built",
    "optional-peers",
    "readme",
    "source-types",
    "test-cache",
  ],
  cron: ["zone-data", "large-input"],
  jobs: ["explorer", "large-input"],
  concurrency: ["explorer", "large-input"],
  declaration: ["large-input"],
  importers: ["fields.prop", "names.prop", "passwords.prop", "round-trip.prop"],
  kubernetes: ["kubectl", "to-kubernetes.prop"],
  scheduler: [
    "docs/recipes",
    "docs/readme",
    "dashboard/document",
    "dashboard/outage",
    "simulator",
    "simulator-rotation",
    "simulator-seeds",
    "schedules/simulator-laws",
    "type-errors",
    "volume",
    "exchange/statements",
    "monitor/gauges-volume",
    "stores/size",
    "stores/large-inputs",
    "stores/released-store",
    "stores/sqlite/cancelled-children",
    "stores/sqlite/default-prefetch",
    "stores/sqlite/durability",
    "stores/sqlite/exit",
    "stores/sqlite/prefetch",
    "stores/sqlite/sharing",
    "stores/sqlite/transactions",
    "monitor/outcomes",
    "jobs/handler-law.prop",
    "jobs/builds",
    "jobs/slow-awaits",
    "jobs/process",
    "jobs/job-options",
    "stores/stores",
    "flow/stores",
    "flow/shared-queues",
    "flow/changes",
    "exchange/stores",
    "schedules/timing",
  ],
  fleet: [
    "{cronjobs,db,http,nodes,notifications,server,upgrade,webhooks}/*",
    "generated-client",
    "jobs/manage",
    "laws.prop",
    "observability/health",
    "placement/many-jobs",
  ],
  host: ["{engine/raw-exec,modules}/*", "containers/log-collector"],
  cli: [
    "{commands,import}/*",
    "dev/session",
    "released-journal",
    "cloned-node",
    "cron-main",
    "output/line-diff",
    "runtime/pipes",
  ],
};

function selection(name: string): NonNullable<ViteUserConfig["test"]> {
  const slow = (SLOW[name] ?? []).map((file) => `test/${file}.test.ts`);
  const suite = process.env.MESH_SUITE;
  if (suite === "slow") {
    return {
      include: slow,
      passWithNoTests: slow.length === 0,
      outputFile: { json: ".results/slow.json" },
    };
  }
  return {
    include: ["test/**/*.test.ts"],
    ...(suite === "quick" && { exclude: slow }),
    outputFile: { json: ".results/test.json" },
  };
}

interface Additions {
  /** Run after the shared setup. */
  readonly setupFiles?: readonly string[] | undefined;
  /** Keeps Vite's module runner in those two suites too. */
  readonly needsVite?: boolean | undefined;
}

/**
 * The options of a workspace's unit and property tests; results go to `.results`.
 *
 * In `npm test` and `test:slow`, Node.js loads the modules itself. Vite's module runner, which
 * watch mode and mutation tests need, asks the main process for each import and calls a getter for
 * each use.
 */
export function testOptions(name: string, additions: Additions = {}): ViteUserConfig {
  const isNative = /^(quick|slow)$/.test(process.env.MESH_SUITE ?? "") && !additions.needsVite;
  return {
    resolve: { alias: SOURCES },
    test: {
      name,
      ...selection(name),
      // A process per file would load the dependencies again each time. Files thus share modules,
      // so shared test code registers no hooks on import.
      isolate: false,
      experimental: { viteModuleRunner: !isNative, nodeLoader: false },
      provide: { aliases: SOURCES },
      // Tests allocate quickly, and a larger young generation saves a tenth of their time.
      execArgv: ["--max-semi-space-size=64"],
      setupFiles: [
        ...(isNative ? [at("./vitest-native.mjs")] : []),
        at("./vitest-seed.ts"),
        ...(additions.setupFiles ?? []),
      ],
      // The hooks must be registered before a TypeScript setup file loads.
      sequence: { setupFiles: "list" },
      reporters: ["default", "json"],
      testTimeout: 60_000,
    },
  };
}

/** Tests that need a real service; they start it themselves and run one file after another. */
export function systemTestOptions(name: string): ViteUserConfig {
  const options = testOptions(name);
  return {
    ...options,
    test: {
      ...options.test,
      include: ["system/**/*.test.ts"],
      outputFile: { json: ".results/system.json" },
      isolate: true,
      execArgv: [],
      fileParallelism: false,
      testTimeout: 240_000,
      hookTimeout: 240_000,
    },
  };
}
