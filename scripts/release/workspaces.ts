import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

export const root: string = resolve(import.meta.dirname, "../..");

/** The fields of package.json that a release reads. */
export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly private?: boolean;
  readonly repository?: string | { readonly url: string };
  readonly workspaces?: readonly string[];
  readonly files?: readonly string[];
  readonly exports?: Readonly<Record<string, unknown>>;
  readonly bin?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

export interface Workspace {
  /** Relative to the repository root. */
  readonly folder: string;
  readonly manifest: Manifest;
}

export function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(resolve(root, folder, "package.json"), "utf8"));
}

export function allWorkspaces(): readonly Workspace[] {
  return (readManifest(root).workspaces ?? [])
    .map((pattern) => dirname(pattern))
    .flatMap((parent) => readdirSync(join(root, parent)).map((name) => `${parent}/${name}`))
    .filter((folder) => existsSync(join(root, folder, "package.json")))
    .map((folder) => ({ folder, manifest: readManifest(folder) }));
}

/** The public workspaces, dependencies first, so that a partial release is still installable. */
export function publicWorkspaces(
  all: readonly Workspace[] = allWorkspaces(),
): readonly Workspace[] {
  const ordered = new Set<Workspace>();
  const visit = (workspace: Workspace): void => {
    const { name, dependencies = {} } = workspace.manifest;
    for (const dependency of all.filter(({ manifest }) => manifest.name in dependencies)) {
      if (dependency.manifest.private) {
        const problem = `${name} depends on the private ${dependency.manifest.name}`;
        throw new Error(`${problem}\nhelp: move it to devDependencies, which are bundled`);
      }
      visit(dependency);
    }
    ordered.add(workspace);
  };
  all.filter(({ manifest }) => !manifest.private).forEach(visit);
  return [...ordered];
}

/** The folders of the four pure packages, which depend on no other public package. */
export const PURE_FOLDERS: readonly string[] = ["cron", "jobs", "concurrency", "declaration"].map(
  (name) => `packages/${name}`,
);

/** The pure workspaces, dependencies first. */
export function pureWorkspaces(): readonly Workspace[] {
  return publicWorkspaces().filter(({ folder }) => PURE_FOLDERS.includes(folder));
}

/** The repository address, which only the root package.json holds. */
export function repositoryUrl(): string | undefined {
  const { repository } = readManifest(root);
  return typeof repository === "string" ? repository : repository?.url;
}

/** Whether any changeset has yet to become a version. */
export function hasChangesets(): boolean {
  return readdirSync(join(root, ".changeset")).some((name) => name.endsWith(".md"));
}
