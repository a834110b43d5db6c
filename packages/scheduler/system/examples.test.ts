import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { describe, expect, it, onTestFinished } from "vitest";
import { examplesOf, temporaryFolder } from "../test/support/examples.ts";
import { waitUntil } from "../test/support/time.ts";
import { freshDatabase } from "./fresh-database.ts";

describe.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined)(
  "the first example of the README",
  () => {
    it("runs unchanged as a service, and exits on SIGTERM", async () => {
      const [code = ""] = examplesOf("packages/scheduler/README.md");
      const file = join(temporaryFolder(), "service.mjs");
      const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 };
      writeFileSync(file, ts.transpileModule(code, { compilerOptions }).outputText);
      // Below the ephemeral range, where an outgoing connection could hold the port.
      const port = 20_000 + (process.pid % 10_000);
      const settings = { DATABASE_URL: await freshDatabase(), ADMIN_KEY: "key", PORT: `${port}` };
      const service = spawn(process.execPath, [file], {
        env: { PATH: process.env.PATH, ...settings },
        stdio: ["ignore", "pipe", "inherit"],
      });
      const ended = once(service, "exit");
      onTestFinished(() => void service.kill("SIGKILL"));
      let printed = "";
      service.stdout.on("data", (chunk) => {
        printed += chunk;
      });

      const get = (headers: Record<string, string>) =>
        fetch(`http://127.0.0.1:${port}/jobs/api/schedules`, { headers }).catch(() => undefined);
      await waitUntil(
        async () => (await get({}))?.status === 401,
        "a response to a request without a key",
      );
      const response = await get({ authorization: "Bearer key" });
      expect(await response?.json()).toMatchObject([{ name: "nightly", namespace: "default" }]);
      await waitUntil(() => printed.includes("report invoice-17 { kind: 'one' }"), "the report");
      expect(printed).toMatch(/policy: Allow[\s\S]*due: nothing/);
      service.kill("SIGTERM");
      expect(await ended).toEqual([0, null]);
    });
  },
);
