import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, it } from "vitest";
import { childEnvironment, npmCommand } from "../child-process.mjs";
import { plant } from "./planted-tree.ts";

const source = new URL("../child-process.mjs", import.meta.url);

it.each([
  "NPM_CONFIG_REGISTRY",
  "NPM_CONFIG_CAFILE",
  "NPM_CONFIG_USERCONFIG",
  "NPM_CONFIG_GLOBALCONFIG",
  "NPM_TOKEN",
  "npm_config_registry",
  "npm_config_https_proxy",
  "npm_config_@company:registry",
  "npm_config_//127.0.0.1/:_authToken",
])("a child gets the user's %s", (name) => {
  expect(childEnvironment({ [name]: "value" })).toHaveProperty([name], "value");
});

it("an install inside a script uses the user's registry, and no flag of the outer npm", () => {
  const cwd = plant({
    "package.json": JSON.stringify({ scripts: { start: "node inner.mjs" } }),
    "inner.mjs": `import { capture, npmCommand } from ${JSON.stringify(source)};
      const { output } = await capture(...npmCommand(["config", "get", "registry", "dry-run"]));
      const { code } = await capture(...npmCommand(["install", "--offline", "--no-audit"]));
      console.log(output + "exit " + code);`,
    "user.npmrc": "allow-scripts=esbuild\nupdate-notifier=false\n",
  });
  const env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_c/i.test(name))),
    NPM_CONFIG_REGISTRY: "http://127.0.0.1/company/",
    NPM_CONFIG_USERCONFIG: join(cwd, "user.npmrc"),
  };
  const output = execFileSync(...npmCommand(["start", "--silent", "--dry-run"]), { cwd, env });
  expect(String(output)).toContain("registry=http://127.0.0.1/company/\ndry-run=false\nexit 0");
});

it.each([
  ["win32", "/own/npm-cli.js", ["/bin/node", ["/own/npm-cli.js", "ci"]]],
  ["win32", undefined, ["/bin/node", [join("/bin/node_modules/npm/bin/npm-cli.js"), "ci"]]],
  ["linux", "/own/yarn.js", ["npm", ["ci"]]],
] as const)("npm needs no shell on %s, started by %s", (platform, npm_execpath, command) => {
  const host = { platform, execPath: "/bin/node", env: { npm_execpath } };
  expect(npmCommand(["ci"], host)).toEqual(command);
});

it.skipIf(process.platform === "win32")(
  "an interrupted child fails even if it exits with 0",
  () => {
    const child = `process.on("SIGTERM", () => process.exit(0));
    process.kill(process.ppid, "SIGTERM");
    setInterval(() => {}, 1000);`;
    const parent = `import { capture } from ${JSON.stringify(source)};
    console.log(String((await capture(process.execPath, ["-e", ${JSON.stringify(child)}])).code));`;
    expect(String(execFileSync(process.execPath, ["--input-type=module", "-e", parent]))).toBe(
      "1\n",
    );
  },
);
