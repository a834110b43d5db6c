import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Manifest } from "@mesh/declaration";
import { manifests } from "@mesh/declaration/testing";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import * as fc from "fast-check";
import openapiTS, { astToString } from "openapi-typescript";
import ts from "typescript";
import { expect, it, onTestFinished } from "vitest";

const DOCS = new URL("../../../docs/", import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, DOCS), "utf8");
const filesIn = (folder: string, ending: string): readonly string[] =>
  readdirSync(new URL(folder, DOCS)).flatMap((name) =>
    name.endsWith(ending) ? folder + name : [],
  );

const PATHS: Readonly<Record<Manifest["kind"], string>> = {
  Job: "/v1/namespaces/{ns}/jobs/{name}",
  CronJob: "/v1/namespaces/{ns}/cronjobs/{name}",
  Module: "/v1/modules/{name}",
};

/** A statement that compiles if the client can send the body. */
const put = (path: string, body: unknown): string => `put("${path}", ${JSON.stringify(body)});`;

/** The manifest with and without its `kind`, which is optional. */
const putManifest = ({ kind, ...fields }: Manifest): string =>
  put(PATHS[kind], { kind, ...fields }) + put(PATHS[kind], fields);

function manualManifests(): readonly Manifest[] {
  const blocks = [...filesIn("fleet/", ".md"), "reference/manifest.md"].flatMap((page) =>
    Array.from(read(page).matchAll(/^```yaml\n(.*?)^```/gms), ([, code = ""]) => code),
  );
  const texts = [...blocks, ...filesIn("examples/", ".yaml").map(read)];
  return texts.flatMap((text) => parseManifestsYaml(text).manifests);
}

/** The compiler's errors for statements that use a client generated with the default options. */
async function compile(statements: readonly string[]): Promise<readonly string[]> {
  const folder = mkdtempSync(join(tmpdir(), "mesh-client-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const client = astToString(await openapiTS(JSON.parse(read("reference/openapi.json"))));
  const file = join(folder, "client.ts");
  const declaration = `declare function put<P extends keyof paths>(path: P, body: paths[P] extends
    { put: { requestBody: { content: { "application/json": infer B } } } } ? B : never): void;`;
  writeFileSync(file, [client, declaration, ...statements].join("\n"));
  const options = { strict: true, skipLibCheck: true, lib: ["lib.es5.d.ts"], types: [] };
  return ts
    .getPreEmitDiagnostics(ts.createProgram([file], options))
    .map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, "\n"));
}

it("a client from openapi-typescript can send valid manifests, and no invalid union", async () => {
  const ofManual = manualManifests().map(putManifest);
  const generated = (await fc.sample(manifests(), { numRuns: 40, seed: 1 })).map(putManifest);
  expect(ofManual.length).toBeGreaterThanOrEqual(14);
  const job = { name: "a", image: "b" };
  const invalid = [
    put(PATHS.Job, { ...job, backoff: { kind: "Constant" } }),
    put(PATHS.Job, { ...job, backoff: { kind: "None", delaySeconds: 1 } }),
    put(PATHS.Module, { module: "a", version: 1, resources: [{ type: "file", path: "/a" }] }),
  ];
  const errors = await compile([
    ...ofManual,
    ...generated,
    put("/v1/namespaces/{ns}/secrets/{name}", { values: { value: "s" } }),
    ...invalid.map((statement) => `// @ts-expect-error\n${statement}`),
  ]);
  expect(errors).toEqual([]);
});
