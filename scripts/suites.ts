// The three test suites, and the part of one that a command line selects.
import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { listWorkspaces } from "./checks/source-tree.mjs";

export interface Suite {
  /** The name of its file in each folder's `.results`. */
  readonly name: string;
  /** The script of each workspace that takes part. */
  readonly script: "test" | "test:system";
  readonly environment: Readonly<Record<string, string>>;
  /** Scripts of the root that also run, unless only a part of the suite is selected. */
  readonly checks: readonly string[];
  /** How many tasks run at a time. */
  readonly concurrency: number;
}

export const SUITES: Readonly<Record<"quick" | "slow" | "system", Suite>> = {
  quick: {
    name: "test",
    script: "test",
    environment: { MESH_SUITE: "quick" },
    checks: ["lint", "types:src", "boundaries:src", "check", "check:test-files"],
    // A third task keeps two cores busy while a test waits.
    concurrency: 3,
  },
  slow: {
    name: "slow",
    script: "test",
    environment: { MESH_SUITE: "slow" },
    checks: ["types", "boundaries"],
    // These tests have deadlines in real time.
    concurrency: 2,
  },
  system: { name: "system", script: "test:system", environment: {}, checks: [], concurrency: 1 },
};

export interface Selection {
  readonly folders: readonly string[];
  /** Empty if all files of the folders run. */
  readonly files: readonly string[];
  /** Turborepo's task ids. */
  readonly tasks: readonly string[];
}

/**
 * What to run. `names` are either workspaces, as in `cron`, or test files relative to `root`; none
 * selects the whole suite. `except` are workspaces to leave out. Throws for an unknown name.
 */
export function selectTests(
  root: string,
  suite: Suite,
  names: readonly string[] = [],
  except: readonly string[] = [],
): Selection {
  const all = testTasks(root, suite);
  const files = names.filter((name) => name.endsWith(".test.ts"));
  if (files.length > 0 && files.length < names.length) {
    throw new Error("both workspaces and files are named\nhelp: run one command for each kind");
  }
  const find = (name: string): TestTask => {
    const found = all.find(({ folder }) =>
      files.includes(name)
        ? name.startsWith(`${folder}/`) && existsSync(join(root, name))
        : basename(name) === basename(folder),
    );
    if (found !== undefined) return found;
    const known = all.map(({ folder }) => basename(folder)).join(", ");
    const help = `give a test file's path from the repository root, or one of ${known}`;
    throw new Error(`this suite has no workspace or file "${name}"\nhelp: ${help}`);
  };
  const excluded = except.map(find);
  const named = names.length === 0 ? all : [...new Set(names.map(find))];
  const chosen = named.filter((task) => !excluded.includes(task));
  if (chosen.length === 0) throw new Error("no test is selected\nhelp: remove an --except");
  const checks = names.length === 0 ? suite.checks.map((check) => `//#${check}`) : [];
  return {
    folders: chosen.map(({ folder }) => folder),
    files,
    tasks: [...checks, ...chosen.map(({ id }) => id)],
  };
}

interface TestTask {
  readonly folder: string;
  readonly id: string;
}

function testTasks(root: string, { script }: Suite): readonly TestTask[] {
  const tasks = listWorkspaces(root)
    .filter(({ manifest }) => manifest.scripts?.[script] !== undefined)
    .map(({ folder, manifest }) => ({ folder, id: `${manifest.name}#${script}` }));
  return script === "test" ? [{ folder: "scripts", id: "//#test:scripts" }, ...tasks] : tasks;
}
