// The arrows of docs/internals/architecture.md: apps on packages, packages on packages below them.

/** Packages that hold a database and a clock; all others are pure. */
const running = require("./scripts/checks/running-packages.json");

/** What each package may use of ours; what is not listed it may not. */
const arrows = {
  input: [],
  views: [],
  dashboard: ["input", "views", "cron"],
  cron: ["input"],
  jobs: ["input"],
  placement: [],
  text: [],
  zones: ["cron"],
  importers: ["input", "cron", "declaration", "jobs", "kubernetes"],
  concurrency: ["input", "cron"],
  declaration: ["input", "cron", "jobs", "concurrency"],
  protocol: ["views", "jobs", "concurrency", "declaration"],
  scheduler: ["input", "views", "dashboard", "cron", "jobs", "concurrency", "zones"],
  nestjs: ["scheduler"],
  kubernetes: ["input", "declaration", "cron", "jobs"],
  fleet: [
    ...["input", "cron", "jobs", "concurrency", "declaration", "placement", "protocol"],
    ...["scheduler", "text", "views", "zones"],
  ],
  host: ["input", "cron", "jobs", "concurrency", "declaration", "protocol"],
};

/** What a package's tests may use beside that: `ActiveRun` is declared in both and held equal. */
const testArrows = { concurrency: ["jobs"] };

/** What each package may use of others at run time; in its `testing` entry, fast-check too. */
const libraries = {
  input: [],
  views: ["ansi-regex"],
  dashboard: ["preact"],
  cron: [],
  jobs: [],
  placement: [],
  concurrency: [],
  declaration: ["valibot", "@noble/hashes", "yaml"],
  protocol: ["valibot"],
  scheduler: ["pg", "@opentelemetry"],
  nestjs: ["@nestjs"],
  kubernetes: [],
  text: ["yaml"],
  zones: [],
  importers: [],
  fleet: ["fastify", "pg", "pino", "@prometheus-io/client", "valibot"],
  host: ["dockerode", "pino", "valibot", "yaml"],
};

/**
 * The folders in `src`, from the top layer down; `.` is `src` itself. A folder imports only from
 * the layers below it, so those that share a layer do not import each other.
 */
const layers = {
  "packages/cron": [".", "crontab", "timing", "dialects", "search format", "parse zones", "model"],

  "packages/jobs": [".", "lifecycle queries", "policy parse", "model"],

  "packages/concurrency": [".", "decide explain flow", "edit", "parse", "model"],

  "packages/declaration": [".", "yaml host", "manifest", "shape", "values", "model"],

  "packages/importers": [".", "crontab kubernetes ofelia", "finish", "shell", "model"],

  "packages/scheduler": [
    ".",
    "control-plane",
    "service",
    "dashboard",
    "api",
    "manage monitor",
    "inspect",
    "worker schedules",
    "handlers",
    "handlers/steps",
    "handlers/execution",
    "jobs",
    "runtime",
    "stores/postgres stores/sqlite",
    "stores/postgres/migrator",
    "stores/postgres/routines",
    "stores/postgres/schema stores/sqlite/schema",
    "stores/sql",
    "stores/sql/base",
    "stores",
    "validation",
    "model",
    "model/encoding",
    "errors",
    // Stored data depends on what these do, so they import nothing that can change.
    "stores/postgres/upgrades stores/sqlite/upgrades",
    "stores/postgres/upgrades/001-019",
    "stores/postgres/upgrades/base",
  ],

  "packages/fleet": [
    ".",
    "server",
    "routes upgrade",
    "http notifications observability",
    "problems webhooks",
    "cronjobs dispatch",
    "jobs",
    "masking placement",
    "nodes",
    "resources",
    "admission",
    "model",
    "events",
    "db",
    "errors",
  ],

  "packages/host": [
    ".",
    "agent",
    "server tasks",
    "modules",
    "containers",
    "engine/docker engine/raw-exec",
    "engine journal",
    "runtime",
  ],

  "packages/dashboard": [
    ".",
    "views",
    "overview jobs charts playground",
    "components",
    "api",
    "format styles",
  ],

  "apps/cli": [
    ".",
    "commands/inspect",
    "commands/local commands/jobs commands/admin",
    "dashboard dev import",
    "follow",
    "describe",
    "client",
    "input",
    "runtime",
    "errors",
    "output",
  ],
};

const layerRules = Object.entries(layers).flatMap(([workspace, order]) => {
  const rows = order.map((layer) => layer.split(" "));
  const filesOf = (folder) => `^${workspace}/src/${folder === "." ? "" : `${folder}/`}[^/]+$`;
  return rows.flatMap((row, index) =>
    row.map((folder) => ({
      name: "imports-point-down",
      severity: "error",
      from: { path: filesOf(folder) },
      to: {
        path: `^${workspace}/src/`,
        pathNot: [folder, ...rows.slice(index + 1).flat()].map(filesOf),
      },
    })),
  );
});

const packageArrows = Object.entries(arrows).map(([name, uses]) => ({
  name: `${name}-uses-${uses.length === 0 ? "none-of-ours" : `only-${uses.join("-")}`}`,
  severity: "error",
  from: { path: `^packages/${name}/`, ...(testArrows[name] ? { pathNot: "/test/" } : {}) },
  to: { path: "^packages/", pathNot: `^packages/(${[name, "config", ...uses].join("|")})/` },
}));

const packageTestArrows = Object.entries(testArrows).map(([name, uses]) => ({
  name: `${name}-tests-use-${uses.join("-")}-too`,
  severity: "error",
  from: { path: `^packages/${name}/test/` },
  to: {
    path: "^packages/",
    pathNot: `^packages/(${[name, "config", ...arrows[name], ...uses].join("|")})/`,
  },
}));

const packageLibraries = Object.entries(libraries).map(([name, uses]) => ({
  name: `${name}-has-${uses.length === 0 ? "no-libraries" : "its-libraries-only"}`,
  severity: "error",
  from: { path: `^packages/${name}/src/`, pathNot: "/src/testing[a-z-]*\\.ts$" },
  to: {
    path: "node_modules/",
    pathNot: `node_modules/(${["@mesh", ...uses].join("|")})/`,
  },
}));

module.exports = {
  forbidden: [
    ...packageArrows,
    ...layerRules,
    ...packageTestArrows,
    ...packageLibraries,
    {
      name: "steps-have-one-entry",
      severity: "error",
      from: { path: "^packages/scheduler/src/", pathNot: "/handlers/steps/" },
      to: { path: "/handlers/steps/", pathNot: "/steps/steps\\.ts$" },
    },
    {
      name: "only-the-migrators-import-upgrades",
      severity: "error",
      from: {
        path: "^packages/scheduler/src/",
        pathNot: ["/upgrades/", "/postgres/migrator/", "/sqlite/upgrade\\.ts$"],
      },
      to: { path: "/upgrades/" },
    },
    {
      name: "upgrades-import-no-live-code",
      severity: "error",
      from: { path: "^packages/scheduler/src/.*/upgrades/" },
      to: { pathNot: "/upgrades/" },
    },
    {
      name: "no-package-imports-an-app",
      severity: "error",
      from: { path: "^packages/" },
      to: { path: "^apps/" },
    },
    {
      name: "no-workspace-imports-a-script",
      severity: "error",
      from: { path: "^(packages|apps|docs/examples)/" },
      to: { path: "^scripts/" },
    },
    {
      name: "apps-do-not-reach-into-each-other",
      severity: "error",
      from: { path: "^apps/([^/]+)/" },
      to: { path: "^apps/", pathNot: "^apps/$1/" },
    },
    {
      name: "examples-use-packages-only",
      severity: "error",
      from: { path: "^docs/examples/([^/]+)/" },
      to: { path: "^(apps|docs/examples)/", pathNot: "^docs/examples/$1/" },
    },
    {
      name: "only-public-entries-of-another-package",
      severity: "error",
      from: { path: "^(packages|apps|docs/examples)/([^/]+)/" },
      to: {
        path: "^packages/",
        pathNot: [
          "^packages/($2|config)/",
          "^packages/[^/]+/src/(index|yaml|tzif|crontab|testing|postgres|sqlite|control-plane|internal)\\.ts$",
          "^packages/[^/]+/(package\\.json$|schema/)",
          // Test support that other workspaces share.
          "^packages/fleet/test/support/(harness|receiver)\\.ts$",
          "^packages/scheduler/test/support/(database-copies|history|link)\\.ts$",
          "^packages/scheduler/test/support/link-process\\.ts$",
        ],
      },
    },
    {
      name: "source-does-not-use-tests",
      severity: "error",
      // The lab's source is itself test support.
      from: { path: "^(packages|apps)/[^/]+/src/", pathNot: "^apps/lab/" },
      to: { path: "^(packages|apps)/[^/]+/(test|system|bench)/|^packages/config/" },
    },
    {
      name: "source-does-not-use-the-testing-entry",
      severity: "error",
      from: { path: "^(packages|apps)/[^/]+/src/" },
      to: { path: "^packages/[^/]+/src/testing\\.ts$" },
    },
    {
      name: "pure-packages-use-nothing-of-node",
      severity: "error",
      from: { path: "^packages/[^/]+/src/", pathNot: `^packages/(${running.join("|")})/` },
      to: { dependencyTypes: ["core"] },
    },
    {
      name: "no-cycles",
      severity: "error",
      from: { path: "^(packages|apps|docs/examples)/[^/]+/src/" },
      to: { circular: true },
    },
    {
      name: "every-import-is-found",
      severity: "error",
      from: { path: "^(packages|apps|docs/examples)/" },
      // `npm test` runs without the builds, so only `npm run test:slow` checks imports of them.
      to: {
        couldNotResolve: true,
        ...(process.env.MESH_SUITE === "quick" && { pathNot: "^\\.\\./dist/" }),
      },
    },
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    exclude: {
      path: "^(packages|apps|docs/examples)/[^/]+/(dist|test/fixtures|\\.turbo|\\.results|\\.stryker-tmp[^/]*)/",
    },
    skipAnalysisNotInRules: true,
    moduleSystems: ["es6", "cjs"],
    tsPreCompilationDeps: true,
    tsConfig: { fileName: `${__dirname}/packages/config/tsconfig.pure.json` },
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["import", "types", "node", "default"],
    },
  },
};
