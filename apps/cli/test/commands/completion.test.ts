import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { mesh } from "../support/mesh.ts";

const responses: Readonly<Record<string, unknown>> = {
  "/v1/namespaces/default/cronjobs": [{ schedule: { spec: { name: "nightly-dump" } } }],
  "/v1/namespaces/web/cronjobs": [{ schedule: { spec: { name: "sweep" } } }],
  "/v1/namespaces/odd/cronjobs": ["a;reboot", "a$(reboot)", "a b", "a\nb", "a\u001b[1m", "a-1"].map(
    (name) => ({ schedule: { spec: { name } } }),
  ),
  "/v1/namespaces/default/jobs": [
    { state: { job: { spec: { name: "hello-1" } } } },
    { state: { job: { spec: { name: "nightly-dump-202612170200" } } } },
  ],
  "/v1/namespaces/default/jobs?only=failed&limit=50": [
    { state: { job: { spec: { name: "nightly-dump-202612170200" } } } },
    { state: { job: { spec: { name: "nightly-dump-202612170200" } } } },
  ],
  "/v1/modules": [{ manifest: { module: "greeter" } }],
  "/v1/nodes": [{ node: "web-1" }, { node: "db-1" }],
};

/** The words that are offered for a line, its last word being the one at the cursor. */
async function offered(...line: readonly string[]): Promise<readonly string[]> {
  const fetch = (async (url: string) => {
    const { pathname, search } = new URL(url);
    return new Response(JSON.stringify({ items: responses[pathname + search] }));
  }) as typeof globalThis.fetch;
  const { out, exitCode } = await mesh(["complete", "--", ...line], { fetch });
  expect(exitCode).toBe(0);
  return out === "" ? [] : out.split("\n").map((one) => one.split("\t")[0] ?? "");
}

describe("mesh completion", () => {
  it("offers commands, what they take, options and their values", async () => {
    expect(await offered("des")).toEqual(["describe"]);
    expect(await offered("cron", "")).toEqual(["next", "describe"]);
    expect(await offered("describe", "c")).toEqual(["cronjob", "claim"]);
    expect(await offered("cron", "next", "--t")).toEqual(["--tz", "--token"]);
    expect(await offered("cron", "next", "--dst", "")).toEqual(["Literal", "Once"]);
    expect(await offered("get", "jobs", "-o", "j")).toEqual(["json"]);
  });

  it("offers the names that the server has, in the namespace that was typed", async () => {
    expect(await offered("why", "")).toEqual(["nightly-dump"]);
    expect(await offered("describe", "cronjob", "n")).toEqual(["nightly-dump"]);
    expect(await offered("-n", "web", "why", "")).toEqual(["sweep"]);
    expect(await offered("unassign", "kometa", "--node", "w")).toEqual(["web-1"]);
  });

  it("offers no name that a shell would read as more than a word", async () => {
    expect(await offered("-n", "odd", "why", "a")).toEqual(["a-1"]);
  });

  it("offers names where a name alone is enough, and what failed where it is done again", async () => {
    const kinds = ["job", "cronjob", "module"];
    expect(await offered("logs", "")).toEqual(["hello-1", "nightly-dump", "greeter", ...kinds]);
    expect(await offered("logs", "-f", "nig")).toEqual(["nightly-dump"]);
    expect(await offered("logs", "nightly-dump-")).toEqual(["nightly-dump-202612170200"]);
    expect(await offered("describe", "w")).toEqual(["web-1"]);
    expect(await offered("get", "cronjobs", "")).toEqual(["nightly-dump"]);
    expect(await offered("rerun", "")).toEqual(["nightly-dump-202612170200"]);
  });

  it("leaves files to the shell, only where a file is meant", async () => {
    const file = [""];
    expect(await offered("apply", "-f", "")).toEqual(file);
    expect(await offered("backup", "")).toEqual(file);
    expect(await offered("validate", "a.yaml", "")).toEqual(file);
    expect(await offered("why", "no")).toEqual([]);
    expect(await offered("run", "--name", "")).toEqual([]);
  });

  it("offers nothing where no server responds", async () => {
    expect(await offered("-n", "none", "logs", "job", "")).toEqual([]);
  });

  it("gives up on a server that never answers", async () => {
    const timeout = vi.spyOn(AbortSignal, "timeout").mockReturnValue(AbortSignal.abort());
    onTestFinished(() => timeout.mockRestore());
    const fetch: typeof globalThis.fetch = (_, init) =>
      new Promise(() => init?.signal?.throwIfAborted());
    expect(await mesh(["complete", "--", "why", ""], { fetch })).toMatchObject({ out: "" });
  });

  it("completes the value of --flag=value", async () => {
    expect(await offered("get", "--output=j")).toEqual(["--output=json"]);
    expect(await offered("unassign", "a", "--node=w")).toEqual(["--node=web-1"]);
    expect(await offered("apply", "--file=a")).toEqual([""]);
    expect(await offered("apply", "--dry-run=")).toEqual([]);
    expect(await offered("--namespace=web", "why", "")).toEqual(["sweep"]);
  });

  it.each([
    ["--server http://h:1 why n", "--server|http|:|//h|:|1|why|n", "--server,http://h:1,why,n,"],
    ['--server "http://h" why ', '--server|"http://h"|why|', "--server,http://h,why,,"],
    ["get --output=j", "get|--output|=|j", "json"],
    ["get --output=", "get|--output|=", "json"],
    ["apply --file=my\\ j", "apply|--file|=|my\\ j", "my jobs"],
    ["apply -f 'my jobs/a", "apply|-f|'my jobs/a", "my jobs/a:b.yaml"],
    ["apply -f ~/my\\ jobs/a:", "apply|-f|~/my\\ jobs/a|:", "b.yaml"],
  ])("in bash, restores the words of: mesh %s", async (line, words, expected) => {
    const HOME = mkdtempSync(join(tmpdir(), "mesh-completion-"));
    onTestFinished(() => rmSync(HOME, { recursive: true }));
    mkdirSync(join(HOME, "my jobs"));
    writeFileSync(join(HOME, "my jobs/a:b.yaml"), "");
    const script = `${(await mesh(["completion", "bash"])).out}
mesh() {
  case $3 in
    apply) printf '\\ta file' ;;
    get) printf %s --output=json ;;
    *) printf %s, "\${@:3}" ;;
  esac
  echo
}
COMP_LINE=$0 COMP_POINT=\${#0} COMP_WORDS=(mesh "$@") COMP_CWORD=$#
_mesh
printf %s "\${COMPREPLY[@]}"`;
    const argv = ["--norc", "-c", script, `mesh ${line}`, ...words.split("|")];
    const options = { cwd: HOME, env: { PATH: process.env.PATH, HOME } };
    expect(execFileSync("bash", argv, options).toString()).toBe(expected);
  });

  it("has a script for bash that puts them in place", async () => {
    const folder = mkdtempSync(join(tmpdir(), "mesh-completion-"));
    const { out } = await mesh(["completion", "bash"]);
    writeFileSync(join(folder, "nightly.yaml"), "");
    const asking = `mesh() {
  if [ "$4" = nightly.y ]; then printf '\\ta file\\n'; else printf '%s\\t%s\\n' "$4" first "$#" second; fi
}
for word in nightly-d nightly.y; do
  COMP_WORDS=(mesh why $word) COMP_CWORD=2
  _mesh
  printf '%s\\n' "\${COMPREPLY[@]}"
done`;
    writeFileSync(join(folder, "try.sh"), `${out}\n${asking}`);
    const found = execFileSync("bash", ["try.sh"], { encoding: "utf8", cwd: folder });
    rmSync(folder, { recursive: true });
    expect(found).toBe("nightly-d\n4\nnightly.yaml\n");
  });
});
