import { copyPlain, isPlainMap, nearestName, type ParseResult, quote } from "@mesh/input";
import type { GenericSchema } from "valibot";
import { unwrap } from "../model/errors.ts";
import { capped, type Finding, toDiagnostic } from "../model/finding.ts";
import type { Manifest } from "../model/manifest.ts";
import { checkShape } from "../shape/check-shape.ts";
import {
  cronJobSchema,
  intervalSchema,
  jobSchema,
  moduleSchema,
} from "../shape/manifest-schema.ts";
import { repair } from "../shape/repair.ts";
import { type DigitsAt, withTimesAsText, writeQuantitiesAsText } from "./as-text.ts";
import { checkCronJob, checkJob } from "./check-job.ts";
import { checkModule } from "./check-module.ts";
import { checkForeign } from "./foreign.ts";
import { independentErrors } from "./independent.ts";

type Kind = Manifest["kind"];

const KINDS: readonly Kind[] = ["Module", "Job", "CronJob"];

const SCHEMAS: Readonly<Record<Kind, GenericSchema>> = {
  Module: moduleSchema,
  Job: jobSchema,
  CronJob: cronJobSchema,
};

/** A valid manifest with its warnings, or only the findings if there is an error. */
export interface Checked {
  readonly manifest?: Manifest;
  readonly findings: readonly Finding[];
}

/**
 * A validated copy of a manifest, with its `kind`. `value` is plain data, such as parsed JSON.
 * A `cpu` or `memory` that is a number, and a `startAt` or `endAt` that is a `Date` or a Temporal
 * value, become strings. Throws a `DeclarationError` with all problems.
 */
export function parseManifest(value: unknown): Manifest {
  return unwrap(safeParseManifest(value));
}

/** Like `parseManifest`, but returns problems instead of throwing them, and also warnings. */
export function safeParseManifest(value: unknown): ParseResult<Manifest> {
  // Check a copy, because the caller's value could change or have getters.
  const plain = copyPlain(withTimesAsText(value));
  if (plain.problem !== undefined) return { ok: false, diagnostics: [toDiagnostic(plain.problem)] };
  const { manifest, findings } = checkPlain(plain.value, plain);
  const diagnostics = findings.map(toDiagnostic);
  if (manifest === undefined) return { ok: false, diagnostics };
  return { ok: true, value: manifest, warnings: diagnostics };
}

/**
 * Checks the kind, shape and semantics of a manifest. Unlike `safeParseManifest` it makes no copy,
 * so `value` must be plain data that no other code uses.
 */
export function checkPlain(
  value: unknown,
  { isLarge = false, digitsAt }: { readonly isLarge?: boolean; readonly digitsAt?: DigitsAt },
): Checked {
  const given = withoutSchema(value);
  const { kind, problem } = kindOfManifest(given);
  if (kind === undefined) return { findings: [problem] };
  writeQuantitiesAsText(given, digitsAt);
  const plain = problem ? { ...(given as object), kind } : given;
  const shape = [
    ...(problem ? [problem] : []),
    ...checkShape(schemaOf(kind, plain), plain, { isLarge }),
  ];
  if (shape.length > 0) {
    const more = isLarge ? [] : checkRest(kind, plain);
    return { findings: capped([...shape, ...more]) };
  }
  const written = { kind, ...(plain as object) } as Manifest;
  // A CronJob with `everySeconds` may omit `schedule`, which then becomes the empty string.
  const manifest =
    written.kind === "CronJob" ? { ...written, schedule: written.schedule ?? "" } : written;
  const findings = checkSemantics(manifest);
  const isValid = findings.every((finding) => finding.severity === "warning");
  return isValid ? { manifest, findings } : { findings: capped(findings) };
}

/** Removes the key `$schema`, which only tells an editor where the JSON Schema is. */
function withoutSchema(value: unknown): unknown {
  if (!isPlainMap(value) || typeof value.$schema !== "string") return value;
  const { $schema: _, ...manifest } = value;
  return manifest;
}

/** A misspelled `kind` gives both: the kind that was meant, and the problem. */
type FoundKind = { kind: Kind; problem?: Finding } | { kind?: never; problem: Finding };

/** The `kind` of a manifest. If it is absent, the other keys at the top decide. */
function kindOfManifest(value: unknown): FoundKind {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    return {
      problem: {
        code: "shape.type",
        path: [],
        message: "a manifest must be a map",
        found: quote(value),
        help: "begin with module: for a module, or name: for a Job or CronJob",
      },
    };
  }
  const foreign = checkForeign(value as Record<string, unknown>);
  if (foreign !== undefined) return { problem: foreign };
  const has = (key: string) => Object.hasOwn(value, key);
  const written = has("kind") ? (value as { kind?: unknown }).kind : undefined;
  if (written !== undefined) {
    const kind = KINDS.find((known) => known === written);
    return kind === undefined ? unknownKind(written) : { kind };
  }
  if (has("jobTemplate") || has("schedule")) return { kind: "CronJob" };
  const lists = Array.isArray((value as { resources?: unknown }).resources);
  return { kind: has("module") || has("version") || lists ? "Module" : "Job" };
}

function unknownKind(written: unknown): FoundKind {
  const nearest = typeof written === "string" ? nearestName(written, KINDS) : undefined;
  const problem: Finding = {
    code: "shape.enum",
    path: ["kind"],
    message: `kind cannot be ${quote(written)}`,
    found: quote(written),
    allowed: KINDS,
    help: nearest === undefined ? `use one of: ${KINDS.join(", ")}` : `write ${nearest}`,
  };
  return nearest === undefined ? { problem } : { kind: nearest as Kind, problem };
}

function schemaOf(kind: Kind, plain: unknown): GenericSchema {
  return kind === "CronJob" && "everySeconds" in (plain as object) ? intervalSchema : SCHEMAS[kind];
}

function checkSemantics(manifest: Manifest): readonly Finding[] {
  switch (manifest.kind) {
    case "Module":
      return checkModule(manifest);
    case "Job":
      return checkJob(manifest);
    case "CronJob":
      return checkCronJob(manifest);
  }
}

/** The semantic errors of a malformed manifest, so that a user gets all errors at once. */
function checkRest(kind: Kind, plain: unknown): readonly Finding[] {
  const { value, changed } = repair(schemaOf(kind, plain), plain);
  return independentErrors(checkSemantics({ ...(value as object), kind } as Manifest), changed);
}
