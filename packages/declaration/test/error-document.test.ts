import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { contentHash } from "../src/host/content-hash.ts";
import { checkBound, type Diagnostic, renderDeclaration, safeParseManifest } from "../src/index.ts";
import { parseManifestsYaml, parseManifestYaml } from "../src/yaml.ts";
import { MANIFEST_EXAMPLES } from "./error-examples.ts";
import { BOUND } from "./host-bound.ts";
import { container, DIRECTORY, IMAGE, parsedModule } from "./manifests.ts";

const DOCUMENT = new URL("../../../docs/reference/errors/declaration.md", import.meta.url);

const rendered = renderDeclaration(
  [parsedModule(DIRECTORY, container({ schedule: "0 3 * * *" }))],
  { node: "ams-1", generation: 1 },
);

/** The declaration with its container changed, and hashed anew. */
function sent(fields: object): unknown {
  const modules = rendered.modules.map((module) => ({
    ...module,
    resources: module.resources.map(({ hash: _, ...resource }) => {
      const content = resource.type === "container" ? { ...resource, ...fields } : resource;
      return { ...content, hash: contentHash(content) };
    }),
  }));
  return { ...rendered, modules };
}

const none = { ...BOUND, maximum: { ...BOUND.maximum, schedules: 0 } };
const small = { ...BOUND, maximum: { ...BOUND.maximum, memory: 1024 } };

/** What a host says of a declaration, for each code that only a host gives. */
const HOST_EXAMPLES: Readonly<Record<string, readonly Diagnostic[]>> = {
  "bound.change": checkBound({ ...rendered, roots: ["/"] }, BOUND),
  "bound.maximum": checkBound(sent({ resources: { memory: "1Gi" } }), small),
  "declaration.format": checkBound({ ...rendered, v: 2 }, BOUND),
  "declaration.hash": checkBound(
    JSON.parse(JSON.stringify(rendered).replace("0 3 * * *", "0 4 * * *")),
    BOUND,
  ),
  "declaration.wrong-host": checkBound(rendered, { ...BOUND, node: "fra-1" }),
  "image.registry-not-allowed": checkBound(
    sent({ image: IMAGE.replace("ghcr.io", "example.com") }),
    BOUND,
  ),
  "image.unqualified": checkBound(sent({ image: IMAGE.replace("ghcr.io/acme/", "") }), BOUND),
  "schedule.flood": checkBound(rendered, none),
  "volume.outside-root": checkBound(
    sent({ volumes: [{ source: "/etc", target: "/c", readOnly: false }] }),
    BOUND,
  ),
};

const cycle: Record<string, unknown> = { name: "report", image: IMAGE };
cycle.environment = cycle;
const cyclic = safeParseManifest(cycle);

const crowded = safeParseManifest({ name: "report", command: new Array(1_048_577).fill([]) });

/** What plain data gives that no YAML text can. */
const DATA_EXAMPLES = {
  "shape.too-deep": cyclic.ok ? [] : cyclic.diagnostics,
  "shape.too-large": crowded.ok ? [] : crowded.diagnostics,
};

function diagnosticsOf(code: string, text: string): readonly Diagnostic[] {
  return (code === "manifest.duplicate" ? parseManifestsYaml : parseManifestYaml)(text).diagnostics;
}

/** The first warning that a CronJob with these fields gets on 2027-01-01. */
function datedWarning(fields: object): readonly Diagnostic[] {
  const text = JSON.stringify({ name: "report", ...fields, jobTemplate: { image: IMAGE } });
  return parseManifestYaml(text, { now: Date.UTC(2027, 0) }).diagnostics.slice(0, 1);
}

const nightly = { schedule: "30 2 * * *", timezone: "Europe/Berlin" };
const DATED_EXAMPLES = {
  "schedule.clock-change": datedWarning({ ...nightly, dst: "Literal" }),
  "schedule.dialect-clock-change": datedWarning({ ...nightly, dialect: "cron-parser" }),
};

const EXAMPLES: readonly (readonly [string, readonly Diagnostic[]])[] = Object.entries({
  ...Object.fromEntries(
    Object.entries(MANIFEST_EXAMPLES).map(([code, text]) => [code, diagnosticsOf(code, text)]),
  ),
  ...HOST_EXAMPLES,
  ...DATA_EXAMPLES,
  ...DATED_EXAMPLES,
}).sort(([a], [b]) => (a < b ? -1 : 1));

const tagged = safeParseManifest({ name: "report", image: "busybox:1.36" });

/** The codes that are also errors. */
const WARNINGS: typeof EXAMPLES = [
  ["image.not-pinned", tagged.ok ? tagged.warnings : []],
  ["timing.never", datedWarning({ schedule: "0 9 * * *", endAt: "2020-01-01T00:00Z" })],
];

const DIAGNOSTICS = [...WARNINGS, ...EXAMPLES].flatMap(([code, diagnostics]) =>
  diagnostics.filter((one) => one.code === code),
);

function codesOf(severity: Diagnostic["severity"]): string[] {
  return DIAGNOSTICS.filter((one) => one.severity === severity)
    .map(({ code }) => code)
    .sort();
}

describe("errors", () => {
  it.each(EXAMPLES)("%s has an example that gives it alone (R4)", (code, diagnostics) => {
    expect(diagnostics.map((one) => one.code)).toEqual([code]);
    expect(diagnostics[0]?.help).toMatch(/./);
  });

  it("every code in the sources has an example (R4)", () => {
    const folder = new URL("../src/", import.meta.url);
    const sources = readdirSync(folder, { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".ts"))
      .map((name) => readFileSync(new URL(name, folder), "utf8"));
    // The name of a checked argument, such as `plan.steps`, is not a code.
    const pattern = /(?<!check(?:Object|List|String)\([^"\n]*)"([a-z]+\.[a-z][a-zA-Z0-9-]+)"/g;
    const codes = [...sources.join("\n").matchAll(pattern)]
      .map(([, code]) => code ?? "")
      .filter((code) => !/\.(json|ts|md|mesh|io|DeclarationError)$/.test(code));
    const known = new Set(EXAMPLES.map(([code]) => code));
    expect(codes.length).toBeGreaterThan(80);
    expect([...new Set(codes)].filter((code) => !known.has(code))).toEqual([]);
  });

  it("each code keeps its message and help", async () => {
    const lines = DIAGNOSTICS.map(
      ({ severity, code, message, help, advice }) =>
        `${severity} ${code}: ${message}\n  help: ${help}\n${advice ? `  advice: ${advice}\n` : ""}`,
    );
    await expect(lines.join("")).toMatchFileSnapshot("error-messages.txt");
  });

  it("docs/reference/errors/declaration.md lists each error and warning once", () => {
    const tables = readFileSync(DOCUMENT, "utf8").split("## Warnings");
    const listed = tables.map((table) => {
      const firstColumn = table.match(/^\| `[^|]+/gm)?.join("");
      return firstColumn?.match(/[a-z]+\.[\w-]+/g)?.sort();
    });
    expect(listed).toEqual([codesOf("error"), codesOf("warning")]);
  });
});
