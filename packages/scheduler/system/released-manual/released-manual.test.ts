// The examples in the manual of 0.6.0 compile and run against the packed packages.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { freshDatabase } from "../fresh-database.ts";
import type { LibraryConsumer } from "../install-libraries.ts";
import { type Example, readReleasedExamples } from "./examples.ts";
import { createProject, fileOf, typeErrors, write } from "./project.ts";
import { OMISSIONS, PLACE_ORDERS, SEQUELS } from "./surroundings.ts";

/**
 * Examples that a later version breaks on purpose: the id in the test's title, and words of the
 * upgrade step in a changelog or changeset. An example in this list must fail.
 */
const EXCUSED: Readonly<Record<string, string>> = {};

const TUTORIAL = "docs/library/tutorial.md";
/** The compiler's errors for a name or a library that only the reader's program has. */
const UNDECLARED = /: error TS(2304|2552|18004|2307: Cannot find module '(?!@mesh\/))/;
/** The compiler's errors for the annotations that JavaScript lacks. */
const UNTYPED = /: error TS(70\d\d|18046)|Type 'string' is not assignable to type '"/;
/** An expression that a comment with its value follows, as in cron's pages. */
const VALUE = /^(?!const |import )([a-z][^;]*); (\/\/ .*)$/gm;
/** The bundler numbers a name that two modules import. */
const USES_POSTGRES = /(postgresStore|migrate)\d*\(/;
const KEEPS_RUNNING = /\.(start|listen)\(|NestFactory/;
const LAST_LINE = "(the last line has run)";
// Below the ephemeral range, where an outgoing connection could hold the port.
const PORT = String(20_000 + (process.pid % 10_000));
const WAIT = { timeout: 60_000 };

const all = readReleasedExamples();
const inLanguage = (...names: string[]) => all.filter(({ language }) => names.includes(language));
const sources = inLanguage("ts", "js", "mjs", "export");
const manifests = [
  ...inLanguage("yaml").filter(({ code }) => /^(name|module): /m.test(code)),
  ...inLanguage("sh").flatMap((example) => {
    const code = /mesh apply -f - <<'(\w+)'\n(.*?)^\1$/ms.exec(example.code)?.[2];
    return code === undefined ? [] : [{ ...example, code }];
  }),
];
const tutorialSteps = inLanguage("sh").filter(
  ({ path, code }) => path === TUTORIAL && /^(curl|node) /.test(code),
);

let project: LibraryConsumer;
let errors: readonly string[];
const errorsOf = (example: Example) => errors.filter((e) => e.startsWith(`${fileOf(example)}(`));

/** Whether an example runs alone. The tutorial's files run in its steps. */
const isProgram = (example: Example): boolean =>
  example.language !== "export" &&
  example.path !== TUTORIAL &&
  !errorsOf(example).some((error) => UNDECLARED.test(error));

describe.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined)("the manual of 0.6.0", () => {
  beforeAll(async () => {
    project = await createProject([...sources, ...all.filter(({ id }) => id.endsWith(".sql"))]);
    errors = typeErrors(project);
  }, 600_000);
  afterAll(() => project?.remove());

  const check = (id: string, title: string, body: () => Promise<void>): void =>
    it(`${id} ${title}`, { fails: id in EXCUSED }, body);

  it("has all its examples", () => {
    const programs = sources.filter(isProgram);
    expect({
      typeScript: inLanguage("ts").length,
      javaScript: inLanguage("js", "mjs").length,
      exports: inLanguage("export").length,
      programs: programs.length,
      withStatedOutput: programs.filter((example) => statedOutput(example)).length,
      withSequel: programs.filter(sequelOf).length,
      tutorialSteps: tutorialSteps.length,
      manifests: manifests.length,
    }).toEqual({
      typeScript: 52,
      javaScript: 58,
      exports: 142,
      programs: 74,
      withStatedOutput: 15,
      withSequel: 15,
      tutorialSteps: 8,
      manifests: 16,
    });
  });

  it("has surroundings that compile", () => {
    const ofExamples = sources.flatMap(errorsOf);
    expect(errors.filter((error) => !ofExamples.includes(error))).toEqual([]);
  });

  for (const example of sources) {
    check(example.id, "compiles, and runs unless it is a fragment", async () => {
      const isExpected = (error: string): boolean =>
        UNDECLARED.test(error) || (example.language === "js" && UNTYPED.test(error));
      expect(errorsOf(example).filter((error) => !isExpected(error))).toEqual([]);
      if (isProgram(example)) await runProgram(example);
    });
  }

  for (const { id, code } of manifests) {
    check(id, "is a valid manifest", async () => {
      write(project, "manifest.yaml", code);
      const { exit, output } = start("node_modules/.bin/mesh validate manifest.yaml", ".");
      expect(await exit, output()).toBe(0);
    });
  }

  check(TUTORIAL, "prints what it shows at each step", followTutorial);

  it("is broken only with an upgrade step", () => {
    const root = new URL("../../../../", import.meta.url);
    const inFolder = (name: string) => readdirSync(new URL(name, root)).map((f) => `${name}/${f}`);
    const paths = [...inFolder("packages"), ...inFolder("apps")]
      .flatMap(inFolder)
      .filter((path) => path.endsWith("/CHANGELOG.md"));
    const changes = [...paths, ...inFolder(".changeset")]
      .map((path) => readFileSync(new URL(path, root), "utf8"))
      .join("\n");
    const ids = [TUTORIAL, ...all.map(({ id }) => id)];
    const isExplained = ([id, step]: [string, string]) =>
      ids.includes(id) && changes.includes(step);
    expect(Object.entries(EXCUSED).filter((entry) => !isExplained(entry))).toEqual([]);
  });
});

const sequelOf = ({ id, code }: Example) =>
  code.includes("function placeOrder") ? PLACE_ORDERS : SEQUELS[id];

/** All that the example prints, according to its comments or to the block after it. */
function statedOutput(example: Example): string | undefined {
  if (sequelOf(example) !== undefined) return undefined;
  const lines = printingValues(example).match(/(?<=console\.log\([^;]*\); \/\/ ).*\n/g);
  return example.output ?? lines?.join("");
}

/** Cron's pages write a value as JSON, but a date without quotes. */
function printingValues({ path, code }: Example): string {
  if (!/cron/.test(path)) return code;
  const written = `const written = (value) =>
    value instanceof Date ? value.toISOString()
    : Array.isArray(value) ? "[" + value.map(written).join(", ") + "]" : JSON.stringify(value);`;
  return `${written}\n${code.replace(VALUE, "console.log(written($1)); $2")}`;
}

async function runProgram(example: Example): Promise<void> {
  const { code: sequel = "", prints = /^/ } = sequelOf(example) ?? {};
  const folder = posix.dirname(fileOf(example));
  const cwd = posix.join(folder, posix.basename(mkdtempSync(join(project.folder, folder, "run-"))));
  if (example.language === "mjs") {
    const { exit, output } = start(`node ../${posix.basename(example.path)}`, cwd);
    return expect([await exit, output()]).toEqual([0, expect.stringMatching(/^.+\n$/)]);
  }
  const isFragment = example.language === "js" && !/import .*"@mesh\/\w+"/.test(example.code);
  const code = [
    isFragment ? 'import "../../globals.ts";' : "",
    printingValues(example).replace(/^$/m, OMISSIONS[example.id] ?? ""),
    sequel,
    `console.log("${LAST_LINE}");`,
  ];
  write(project, `${folder}/program.ts`, code.join("\n"));
  await project.compile(`${folder}/program.ts`, `${cwd}/program.mjs`);
  const bundle = readFileSync(join(project.folder, cwd, "program.mjs"), "utf8");
  const database = USES_POSTGRES.test(bundle) ? await freshDatabase() : undefined;
  const { exit, output, printed } = start("node program.mjs", cwd, database);
  if (database !== undefined || KEEPS_RUNNING.test(bundle)) {
    await printed(LAST_LINE);
    await printed(prints);
  } else expect(await exit, output()).toBe(0);
  const stated = statedOutput(example);
  if (stated !== undefined) expect(output()).toBe(`${stated}${LAST_LINE}\n`);
}

async function followTutorial(): Promise<void> {
  const folder = posix.dirname(fileOf(tutorialSteps[0] as Example));
  const database = await freshDatabase();
  for (const example of sources.filter(({ path }) => path === TUTORIAL)) {
    write(project, fileOf(example), example.code.replaceAll("3000", PORT));
  }
  for (const { code, output = "" } of tutorialSteps) {
    const escaped = RegExp.escape(output.trimEnd());
    const shown = new RegExp(`^${escaped.replaceAll("…", ".+")}\\s*$`);
    const name = /(\S+)\.ts$/m.exec(code)?.[1];
    const command = code.replaceAll("3000", PORT);
    const run = async () => {
      const { exit, output } = start(command, folder, database);
      return [await exit, output()];
    };
    const expected = [0, expect.stringMatching(shown)];
    if (name === "web" || name === "worker") await start(command, folder, database).printed(shown);
    // A page polls this address too.
    else if (code.includes("cat address")) await expect.poll(run, WAIT).toEqual(expected);
    else expect(await run(), code).toEqual(expected);
  }
}

/** Starts a command in a folder of the project. It ends with the test. */
function start(command: string, folder: string, DATABASE_URL?: string) {
  const cwd = join(project.folder, folder);
  const PATH = `${dirname(process.execPath)}:${process.env.PATH}`;
  // With PGHOST, an example cannot reach a real database through the defaults of `pg`.
  const env = { PATH, PORT, DATABASE_URL, PGHOST: cwd, NODE_NO_WARNINGS: "1" };
  const child = spawn("sh", ["-c", `exec ${command.trim()} 2>&1`], { cwd, env });
  const exit = once(child, "close").then(([code]) => code);
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exit;
  });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (chunk) => {
    output += chunk;
  });
  /** Waits for this output, but not beyond the command's end. */
  async function printed(pattern: RegExp | string): Promise<void> {
    const matches = () => expect(output).toMatch(pattern);
    await Promise.race([exit, vi.waitFor(matches, WAIT)]);
    matches();
  }
  return { exit, output: () => output, printed };
}
