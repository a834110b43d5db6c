import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import ts from "typescript";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freshDatabase } from "./fresh-database.ts";
import { type Consumer, installPacked } from "./packed.ts";

// The workspace has NestJS 12. This runs `@mesh/nestjs` on the version in `stacks/`.

const root = join(import.meta.dirname, "../../..");
const NEST = ["common", "core", "platform-express", "platform-fastify", "testing"].map(
  (name) => `@nestjs/${name}`,
);
const OTHERS = ["@swc/core", "pg", "reflect-metadata", "rxjs"];
const COPIED = ["packages/nestjs/test", "packages/nestjs/system", "docs/library/nestjs.md"];

/** `Traced` wraps a method, and `Bound` also binds it to its instance. */
const WRAPPERS = {
  legacy: `
    const Traced = (_: object, __: string, { value }: PropertyDescriptor): PropertyDescriptor =>
      ({ value: trace(value) });
    const Bound = (_: object, __: string, { value }: PropertyDescriptor): PropertyDescriptor =>
      ({ get() { return trace(value).bind(this); } });`,
  standard: `
    const Traced = (method: () => string, _: ClassMethodDecoratorContext) => trace(method);
    function Bound(method: () => string, { name, addInitializer }: ClassMethodDecoratorContext) {
      addInitializer(function (this: any) { this[name] = trace(method).bind(this); });
    }`,
};
type Decorators = keyof typeof WRAPPERS;

/** Prints the results of three handlers, or the error of its start. */
const programOf = (decorators: Decorators, ofFirst: string): string => `
  import { MeshModule, SCHEDULER, Schedule, Work } from "@mesh/nestjs";
  import type { Scheduler } from "@mesh/scheduler";
  import { memoryStore } from "@mesh/scheduler/testing";
  import { NestFactory } from "@nestjs/core";

  const trace = (method: () => string) =>
    function (this: unknown) { return "traced " + method.call(this); };
  ${WRAPPERS[decorators]}

  class Base {
    readonly name = "mail";
    ${ofFirst} first() { return this.name; }
  }
  class Mail extends Base {
    @Work("second") @Bound second() { return this.name; }
    @Work("third") @Schedule({ name: "yearly", schedule: "0 0 1 1 *" }) @Traced
    third() { return this.name; }
  }

  try {
    const imports = [MeshModule.forRoot({ store: memoryStore(Date.now), owner: "shop" })];
    const root = { module: class App {}, imports, providers: [Mail] };
    const options = { logger: false, abortOnError: false } as const;
    const app = await NestFactory.createApplicationContext(root, options);
    const scheduler = app.get<Scheduler>(SCHEDULER);
    const jobs = await scheduler.enqueueMany([{ work: "first" }, { work: "second" }]);
    for (const id of [...jobs.map(({ id }) => id), await scheduler.trigger("yearly")]) {
      console.log((await scheduler.waitFor(id)).result);
    }
    await app.close();
  } catch (error) {
    console.log(String(error));
  }`;

let consumer: Consumer;
const at = (path: string): string => join(consumer.folder, path);

const optionsOf = (decorators: Decorators): ts.CompilerOptions => ({
  target: ts.ScriptTarget.ES2022,
  module: ts.ModuleKind.ES2022,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  experimentalDecorators: decorators === "legacy",
});

const COMPILERS: Readonly<Record<string, (source: string, decorators: Decorators) => string>> = {
  tsc: (source, decorators) =>
    ts.transpileModule(source, { compilerOptions: optionsOf(decorators) }).outputText,
  SWC(source, decorators) {
    const transform =
      decorators === "legacy"
        ? { legacyDecorator: true, decoratorMetadata: true }
        : { decoratorVersion: "2022-03" };
    const jsc = { parser: { syntax: "typescript", decorators: true }, target: "es2022", transform };
    return createRequire(at("package.json"))("@swc/core").transformSync(source, { jsc }).code;
  },
};

describe.runIf(process.env.MESH_TEST_POSTGRES_URL)("@mesh/nestjs beside another NestJS", () => {
  beforeAll(async () => {
    consumer = await installPacked([...NEST, ...OTHERS], ["nestjs"]);
  }, 600_000);
  afterAll(() => consumer?.remove());

  it("is within its peer ranges, and passes its tests", async () => {
    // It exits with an error if a version is outside a peer range.
    execFileSync("npm", ["ls", ...NEST], { cwd: consumer.folder });

    for (const path of COPIED) cpSync(join(root, path), at(path), { recursive: true });
    for (const tool of ["node_modules/typescript", "node_modules/vitest"]) {
      symlinkSync(join(root, tool), at(tool));
    }
    mkdirSync(at("packages/nestjs/src"));
    writeFileSync(at("packages/nestjs/src/index.ts"), 'export * from "@mesh/nestjs";');
    writeFileSync(at("tsconfig.json"), '{ "compilerOptions": { "experimentalDecorators": true } }');
    const options = ["--reporter=dot", "--no-file-parallelism", "--testTimeout=120000"];
    const report = await consumer.node(["node_modules/vitest/vitest.mjs", "run", ...options], {
      MESH_TEST_POSTGRES_URL: await freshDatabase(),
      NO_COLOR: "1",
    });
    expect(report).toMatch(/Test Files +(\d+) passed \(\1\)\s+Tests +(\d+) passed \(\2\)/);
  }, 600_000);

  describe.each(Object.entries(COMPILERS))("compiled by %s", (_, compile) => {
    function run(decorators: Decorators, ofFirst: string): Promise<string> {
      writeFileSync(at("program.mjs"), compile(programOf(decorators, ofFirst), decorators));
      return consumer.node(["program.mjs"]);
    }

    it.each(["legacy", "standard"] as const)("@Work calls the wrapper of a %s decorator", (kind) =>
      expect(run(kind, '@Work("first") @Traced')).resolves.toBe("traced mail\n".repeat(3)),
    );

    it("@Work below a standard decorator that replaces the method asks to be moved up", () =>
      expect(run("standard", '@Traced @Work("first")')).resolves.toContain("put @Work above it"));
  });

  it("has types for standard decorators, which a module can export", () => {
    const exported = 'export const MailWork = () => Work("mail");';
    writeFileSync(at("program.ts"), programOf("standard", '@Work("first") @Traced') + exported);
    const checks = { strict: true, declaration: true, skipLibCheck: true, types: [] };
    const program = ts.createProgram([at("program.ts")], { ...optionsOf("standard"), ...checks });
    const file = program.getSourceFile(at("program.ts"));
    const errors = [program.getSemanticDiagnostics(file), program.getDeclarationDiagnostics(file)];
    expect(errors.flat().map(({ messageText }) => messageText)).toEqual([]);
  });
});
