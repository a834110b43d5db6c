// The maintainer's side of a rehearsal: the commands of docs/internals/releasing.md, in a clone.
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../command.ts";
import { root } from "../workspaces.ts";
import { type Project, withVariables } from "./checks.ts";
import type { Registry } from "./registry.ts";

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

/** Runs the page's steps, and rejects at the first failure. `trustPath` leads to a recent npm. */
export async function followFirstRelease(clone: Project, trustPath: string): Promise<void> {
  const page = readFileSync(join(clone.cwd, "docs/internals/releasing.md"), "utf8");
  for (const commands of firstReleaseCommands(page)) {
    const startedAt = performance.now();
    const args = ["-euo", "pipefail", "-c", `${STAND_INS}\n${commands}`];
    await run("bash", args, withVariables(clone, { TRUST_PATH: trustPath }));
    const seconds = Math.round((performance.now() - startedAt) / 1000);
    console.log(`ok   ${commands.split("\n")[0]} … (${seconds} s)`);
  }
}

/** The code blocks of "The first release", without the one that sets the variables. */
export function firstReleaseCommands(page: string): readonly string[] {
  const section = page.split(/^## /m).find((text) => text.startsWith("The first release\n")) ?? "";
  const [variables = "", ...steps] = Array.from(
    section.matchAll(/^( *)```sh\n(.*?)^ *```/gms),
    ([, indent, code = ""]) => code.replace(new RegExp(`^${indent}`, "gm"), ""),
  );
  assert.deepEqual(variables.match(/^[^=\n]+/gm), ["SCOPE", "REPOSITORY", "REGISTRY"]);
  // Any other registry would be the machine's own, which a rehearsal must never write to.
  for (const line of steps.join("").match(/^.*npm (run release |publish|login|trust).*/gm) ?? []) {
    assert.match(line, /--registry "\$REGISTRY"/);
  }
  return steps;
}

/** The pushed tag is on the published commit, and its workflow has nothing left to publish. */
export async function checkTag(clone: Project, names: readonly string[]): Promise<void> {
  const args = ["--git-dir=../origin.git", "describe", "--tags", "--exact-match", "main"];
  const tag = (await run("git", args, clone)).trim();
  const workflow = withVariables(clone, { npm_config_registry: clone.env.REGISTRY });
  const output = await run("bash", [".ci/publish", tag], workflow);
  assert.deepEqual(
    output.match(/\S+(?= is already published)/g),
    names.map((name) => `${name}@${tag.slice(1)}`),
  );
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
