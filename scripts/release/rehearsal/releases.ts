// The maintainer's side of a rehearsal: the commands of docs/internals/releasing.md, in a clone.
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../command.ts";
import { root } from "../workspaces.ts";
import { type Project, withVariables } from "./checks.ts";
import type { Registry } from "./registry.ts";

/** The sections of the page whose commands are rehearsed. */
export type Section = "The first release" | "The other packages" | "The second release";

/**
 * What a local registry cannot do. The user is logged in already, and `npm trust` only checks its
 * arguments, so it needs no pause.
 */
const STAND_INS = `
npm() {
  case $1 in
    login) ;;
    trust) PATH=$TRUST_PATH command npm "$@" --dry-run ;;
    *) command npm "$@" ;;
  esac
}
sleep() { :; }`;

/** Clones the last commit into the folder, with an `origin` of its own and the page's variables. */
export async function cloneForRelease(parent: Project, registry: Registry): Promise<Project> {
  await run("git", ["clone", "--quiet", "--no-tags", root, "clone"], parent);
  const kept = Object.entries(parent.env).filter(
    ([name]) => !/^npm_config_(userconfig|registry)$/i.test(name),
  );
  const gitconfig = join(parent.cwd, "gitconfig");
  writeFileSync(gitconfig, "[user]\nname = Rehearsal\nemail = rehearsal@example.org\n");
  const clone = {
    cwd: join(parent.cwd, "clone"),
    env: {
      ...Object.fromEntries(kept),
      GIT_CONFIG_GLOBAL: gitconfig,
      // Dependencies still come from the machine's registry, which the replaced file may name.
      npm_config_registry: (await run("npm", ["config", "get", "registry"], parent)).trim(),
      npm_config_userconfig: registry.userconfig,
      SCOPE: registry.scope,
      REPOSITORY: "example/mesh",
      REGISTRY: registry.url.href,
    },
  };
  await run("git", ["checkout", "--quiet", "-B", "main"], clone);
  await run("git", ["clone", "--quiet", "--bare", ".", "../origin.git"], clone);
  await run("git", ["remote", "set-url", "origin", "../origin.git"], clone);
  return clone;
}

/**
 * Runs a section's steps and returns their output, or rejects at the first failure. `trustPath`
 * leads to a recent npm.
 */
export async function followSection(
  clone: Project,
  section: Section,
  trustPath: string,
): Promise<string> {
  let output = "";
  const page = readFileSync(join(clone.cwd, "docs/internals/releasing.md"), "utf8");
  for (const commands of commandsOf(page, section)) {
    const startedAt = performance.now();
    const args = ["-euo", "pipefail", "-c", `${STAND_INS}\n${commands}`];
    output += await run("bash", args, withVariables(clone, { TRUST_PATH: trustPath }));
    const seconds = Math.round((performance.now() - startedAt) / 1000);
    console.log(`ok   ${commands.split("\n")[0]} … (${seconds} s)`);
  }
  return output;
}

/** The code blocks of a section, without the page's first, which sets the variables. */
export function commandsOf(page: string, title: Section): readonly string[] {
  const [variables = ""] = codeBlocks(page);
  assert.deepEqual(variables.match(/^[^=\n]+/gm), ["SCOPE", "REPOSITORY", "REGISTRY"]);
  const section = page.split(/^## /m).find((text) => text.startsWith(`${title}\n`)) ?? "";
  const steps = codeBlocks(section).filter((code) => code !== variables);
  assert.notEqual(steps.length, 0, `releasing.md has no commands under "${title}"`);
  // Any other registry would be the machine's own, which a rehearsal must never write to.
  for (const line of steps.join("").match(/^.*npm (run release |publish|login|trust).*/gm) ?? []) {
    assert.match(line, /--registry "\$REGISTRY"/);
  }
  return steps;
}

function codeBlocks(markdown: string): readonly string[] {
  return Array.from(markdown.matchAll(/^( *)```sh\n(.*?)^ *```/gms), ([, indent, code = ""]) =>
    code.replace(new RegExp(`^${indent}`, "gm"), ""),
  );
}

/** The first tag's workflow has nothing left to publish, so it succeeds without a login. */
export async function checkFirstTag(clone: Project, names: readonly string[]): Promise<void> {
  const anonymous = join(clone.cwd, "../anonymous.npmrc");
  writeFileSync(anonymous, "");
  const { version, output } = await publishTag(
    withVariables(clone, { npm_config_userconfig: anonymous }),
  );
  checkOutput(output, version, { published: [], skipped: names });
}

/** A release's output reports exactly these packages, in this order. */
export function checkOutput(
  output: string,
  version: string,
  names: { readonly published: readonly string[]; readonly skipped: readonly string[] },
): void {
  const idOf = (name: string): string => `${name}@${version}`;
  assert.deepEqual(output.match(/(?<=^\+ )@\S+/gm) ?? [], names.published.map(idOf));
  assert.deepEqual(output.match(/\S+(?= is already published)/g) ?? [], names.skipped.map(idOf));
}

/** Commits a changeset for one package, as a change between two releases does. */
export async function addChangeset(clone: Project): Promise<void> {
  const changeset = `---\n"${clone.env.SCOPE}/cron": minor\n---\n\nRehearse a second release.\n`;
  writeFileSync(join(clone.cwd, ".changeset/rehearsal.md"), changeset);
  await run("git", ["add", ".changeset"], clone);
  await run("git", ["commit", "--quiet", "-m", "Add a changeset"], clone);
}

/** The second tag's workflow publishes every package. The user's token stands in for the trust. */
export async function checkSecondTag(clone: Project, names: readonly string[]): Promise<void> {
  // Installs what the new lock file needs, which the rehearsal's registry could not supply.
  await run(process.execPath, ["scripts/bootstrap.mjs"], clone);
  const { version, output } = await publishTag(clone);
  checkOutput(output, version, { published: names, skipped: [] });
}

/** Runs the release workflow's last step for the pushed tag, which must be on the pushed `main`. */
async function publishTag(clone: Project): Promise<{ version: string; output: string }> {
  const args = ["--git-dir=../origin.git", "describe", "--tags", "--exact-match", "main"];
  const tag = (await run("git", args, clone)).trim();
  const workflow = withVariables(clone, { npm_config_registry: clone.env.REGISTRY });
  return { version: tag.slice(1), output: await run("bash", [".ci/publish", tag], workflow) };
}

export async function checkRefusal(clone: Project): Promise<void> {
  const changeset = join(clone.cwd, ".changeset/pending.md");
  writeFileSync(changeset, "");
  try {
    await assert.rejects(
      run("npm", ["run", "release", "--", `--registry=${clone.env.REGISTRY}`], clone),
      /changesets are pending.*the working tree has changes/s,
    );
  } finally {
    rmSync(changeset);
  }
}
