import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type Consumer, installPacked } from "./packed.ts";

const service = readFileSync(new URL("stacks/bundled.ts", import.meta.url), "utf8");
const SERVED = ["served /", "served /page.js", "served /page.css", "served /api/jobs"];
const TRACING = `import { trace } from "@opentelemetry/api";
  const startActiveSpan = (name, _, run) =>
    run({ setAttributes() {}, end: () => console.log(name) });
  trace.setGlobalTracerProvider({ getTracer: () => ({ startActiveSpan }) });`;
const ZONED = `import { createTestScheduler } from "@mesh/scheduler/testing";
  const test = createTestScheduler({ now: "2027-01-01T00:00Z", work: { a() {} } });
  const timing = { schedule: "0 9 15 2 *", timezone: "America/Vancouver" };
  test.apply({ name: "a", ...timing, jobTemplate: { work: "a" } })
    .then(() => test.schedules())
    .then(([{ nextRunAt }]) => console.log(nextRunAt.toISOString()));`;

let bare: Consumer;
let traced: Consumer;
beforeAll(async () => {
  bare = await installPacked(["esbuild"]);
  traced = await installPacked(["esbuild", "@opentelemetry/api"]);
});
afterAll(() => {
  bare?.remove();
  traced?.remove();
});

const linesOf = (...args: string[]) =>
  execFileSync(process.execPath, args, { encoding: "utf8", stdio: "pipe", timeout: 60_000 })
    .trim()
    .split("\n");

describe.each([
  { source: "esm", format: "esm" },
  { source: "esm", format: "esm", minify: true, splitting: true },
  { source: "esm", format: "cjs", minify: true },
  { source: "cjs", format: "cjs" },
  { source: "cjs", format: "cjs", minify: true },
])("an esbuild bundle %j", ({ source, ...options }) => {
  /** Returns the path of the bundle, in a folder from which no package can be resolved. */
  async function bundle({ folder }: Consumer, program: string): Promise<string> {
    const entry = join(folder, source === "cjs" ? "main.cjs" : "main.mjs");
    const { build, transform } = createRequire(entry)("esbuild");
    writeFileSync(entry, (await transform(program, { loader: "ts", format: source })).code);
    const outdir = mkdtempSync(join(tmpdir(), "mesh-bundle-"));
    onTestFinished(() => rmSync(outdir, { recursive: true }));
    const extension = options.format === "cjs" ? ".cjs" : ".mjs";
    const { warnings } = await build({
      ...options,
      entryPoints: [entry],
      bundle: true,
      platform: "node",
      outdir,
      outExtension: { ".js": extension },
    });
    expect(warnings).toEqual([]);
    return join(outdir, `main${extension}`);
  }

  it("runs Jobs and serves the dashboard without optional peers", async () => {
    expect(linesOf(await bundle(bare, service))).toEqual(["handled", ...SERVED]);
  });

  it("carries its own time zone data", async () => {
    const file = await bundle(bare, ZONED);
    expect(linesOf(file)).toEqual(["2027-02-15T16:00:00.000Z"]);
  });

  it("traces attempts if OpenTelemetry is installed", async () => {
    const file = await bundle(traced, `${TRACING}\n${service}`);
    expect(linesOf(file)).toEqual(["handled", "work mail", ...SERVED]);
  });

  it("uses node:sqlite, or reports that it is missing", async () => {
    const args = [await bundle(bare, service), "sqlite"];
    expect(linesOf(...args)).toEqual(["handled", ...SERVED]);
    expect(linesOf("--no-experimental-sqlite", ...args)).toEqual(["noDriver"]);
  });
});
