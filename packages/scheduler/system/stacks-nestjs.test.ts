import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { freshDatabase } from "./fresh-database.ts";
import { installPacked } from "./packed.ts";

// The workspace has NestJS 11. This runs the tests of `@mesh/nestjs` on the version in `stacks/`.

const root = join(import.meta.dirname, "../../..");
const NEST = ["@nestjs/common", "@nestjs/core", "@nestjs/platform-express", "@nestjs/testing"];
const OTHERS = ["@photostructure/sqlite", "pg", "reflect-metadata", "rxjs"];
const COPIED = ["packages/nestjs/test", "packages/nestjs/system", "docs/library/nestjs.md"];

it.runIf(process.env.MESH_TEST_POSTGRES_URL)(
  "@mesh/nestjs installs beside a later NestJS, and passes its tests",
  async () => {
    const consumer = await installPacked([...NEST, ...OTHERS], ["nestjs"]);
    onTestFinished(consumer.remove);
    const at = (path: string) => join(consumer.folder, path);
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
  },
  600_000,
);
