import { describe, expect, it } from "vitest";
import { importKubernetes } from "../src/index.ts";
import { cronJob, fromCronJob, outcomesOf, outputOf, templatesOf } from "./sources.ts";

const PASS = { name: "PASS", valueFrom: { secretKeyRef: { name: "db", key: "pass" } } };
const PRINT = ["printf", "%s|"];

describe("envFrom", () => {
  it("takes the ConfigMap of its namespace, and env wins over it", () => {
    const configMap = (namespace: string) => ({
      kind: "ConfigMap",
      metadata: { name: "site", namespace },
      data: { A: namespace, B: "b" },
    });
    const container = {
      envFrom: [{ prefix: "S_", configMapRef: { name: "site" } }],
      env: [{ name: "S_B", valueFrom: { configMapKeyRef: { name: "site", key: "A" } } }],
      args: ["$(S_A)"],
    };
    const job = cronJob({ metadata: { namespace: "own" }, container });
    expect(
      templatesOf(importKubernetes([job, configMap("own"), configMap("other")])),
    ).toMatchObject([{ environment: { S_A: "own", S_B: "own" }, command: ["own"] }]);
    const [outcome] = outcomesOf(importKubernetes([job, configMap("other")]));
    expect(outcome).toContain("configmap-site.yaml");
  });

  it("takes the keys of a Secret, and none of its values", () => {
    const job = cronJob({ container: { envFrom: [{ secretRef: { name: "db" } }] } });
    const data = { data: { LOGIN: "czNjcmV0" }, stringData: { PIN: "s3cret" } };
    const entries = importKubernetes([job, { kind: "Secret", metadata: { name: "db" }, ...data }]);
    expect(templatesOf(entries)[0]?.secrets).toEqual(
      ["LOGIN", "PIN"].map((key) => ({ name: "db", key, env: key })),
    );
    expect(JSON.stringify(entries)).not.toMatch(/s3cret|czNjcmV0/);
  });

  it.each([
    [{ configMapRef: { name: "site" } }, "configmap-site.yaml"],
    [{ configMapRef: { name: "site", optional: true } }, "configmap-site.yaml"],
    [{ secretRef: { name: "db" } }, "secret-db.yaml"],
  ])("%j without its object asks for %s", (source, file) => {
    expect(outcomesOf(fromCronJob({ container: { envFrom: [source] } }))).toEqual([file]);
  });
});

describe("$(NAME)", () => {
  it("is replaced in the entrypoint and the arguments, which stay apart", () => {
    const env = [
      { name: "WHO", value: "joe" },
      { name: "GREETING", value: "hi $(WHO)" },
    ];
    const container = { command: ["echo", "$(WHO)"], args: ["$(GREETING)", "$$(x)", "$(y)"], env };
    expect(templatesOf(fromCronJob({ container }))).toMatchObject([
      {
        entrypoint: ["echo", "joe"],
        command: ["hi joe", "$(x)", "$(y)"],
        environment: { WHO: "joe", GREETING: "hi joe" },
      },
    ]);
  });

  it("of a missing ConfigMap leaves the object out until its value is given", () => {
    const container = {
      command: ["sh", "-c", "echo folder=/data/$(TENANT)/"],
      env: [{ name: "TENANT", valueFrom: { configMapKeyRef: { name: "settings", key: "a" } } }],
    };
    expect(outcomesOf(fromCronJob({ container }))).toEqual(["--env TENANT=<value>"]);
    const entries = fromCronJob({ container }, { variables: { TENANT: "acme" } });
    expect(outputOf(entries)).toBe("folder=/data/acme/\n");
  });

  const VALUE = `a  * 'b' "$c" \\`;

  it.each([
    [["$(PASS)"], [VALUE]],
    [
      ["--password=$(PASS)", "-p$(PASS)"],
      [`--password=${VALUE}`, `-p${VALUE}`],
    ],
    [["db://joe:$(PASS)@db.example.org"], [`db://joe:${VALUE}@db.example.org`]],
    [
      ["$(PASS)$(PASS)_1", "", "it's $HOME *"],
      [`${VALUE}${VALUE}_1`, "", "it's $HOME *"],
    ],
    [
      ["a:$$(PASS)", "a:$PASS"],
      ["a:$(PASS)", "a:$PASS"],
    ],
  ])("of a secret gives %j the arguments %j", (args, expected) => {
    const entries = fromCronJob({ container: { command: PRINT, args, env: [PASS] } });
    expect(outputOf(entries, { PASS: VALUE })).toBe(`${expected.join("|")}|`);
  });

  it.each([
    ["a:$(PASS)", `a:${VALUE}`],
    ["db://joe:$(PASS)@db.example.org", `db://joe:${VALUE}@db.example.org`],
    ["a:$$(PASS)", "a:$(PASS)"],
    ["a:$PASS", "a:$PASS"],
  ])("of a secret gives the variable %s the value %s", (value, expected) => {
    const container = { command: ["printenv", "URL"], env: [PASS, { name: "URL", value }] };
    expect(outputOf(fromCronJob({ container }), { PASS: VALUE })).toBe(`${expected}\n`);
  });

  it("of a secret is replaced in a script before its shell reads it", () => {
    const container = { args: ["sh", "-c", "echo '$(PASS)'"], env: [PASS] };
    expect(outputOf(fromCronJob({ container }), { PASS: "a  b" })).toBe("a  b\n");
  });

  it("of a password in the file stays out of the manifest", () => {
    const env = [{ name: "TOKEN", value: "s3cret" }];
    const entries = fromCronJob({ container: { command: PRINT, args: ["$(TOKEN)"], env } });
    expect(JSON.stringify(entries)).not.toContain("s3cret");
    expect(outputOf(entries, { TOKEN: VALUE })).toBe(`${VALUE}|`);
  });
});

describe("workingDir", () => {
  it.each([
    { command: ["pwd"] },
    { command: ["sh", "-c"], args: ["pwd"] },
    { args: ["sh", "-c", "pwd"] },
  ])("is where %j starts", (container) => {
    const entries = fromCronJob({ container: { ...container, workingDir: "/usr" } });
    expect(outputOf(entries)).toBe("/usr\n");
  });

  it("fails the run if it is missing, instead of starting elsewhere", () => {
    const entries = fromCronJob({ container: { command: ["true"], workingDir: "/no such" } });
    expect(() => outputOf(entries)).toThrow(/cd: .*\/no such/);
  });
});

describe("--entrypoint", () => {
  it.each([
    [{ workingDir: "/usr" }, "pwd", "/usr\n"],
    [{ workingDir: "/usr", args: ["a b"] }, "printf '<%s>'", "<a b>"],
    [{ workingDir: "/usr", args: ["pwd"] }, "", "/usr\n"],
    [{ env: [PASS], args: ["$(PASS)"] }, "echo", "s3cret\n"],
  ])("is needed for %j, and %j prints %j", (container, program, output) => {
    expect(outcomesOf(fromCronJob({ container }))).toEqual(["--entrypoint 'app:1=<program>'"]);
    const entries = fromCronJob({ container }, { entrypoints: { "app:1": program } });
    expect(outputOf(entries, { PASS: "s3cret" })).toBe(output);
  });

  it("does not replace a container's own command", () => {
    const container = { workingDir: "/usr", command: ["pwd"] };
    const entries = fromCronJob({ container }, { entrypoints: { "app:1": "false" } });
    expect(outputOf(entries)).toBe("/usr\n");
  });
});
