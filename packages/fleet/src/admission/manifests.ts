import {
  type CronJobManifest,
  type Diagnostic,
  type JobManifest,
  type Manifest,
  type ModuleManifest,
  safeParseManifest,
} from "@mesh/declaration";
import { isLabel } from "@mesh/input";
import { invalid, Refusal } from "../errors/api-error.ts";

interface Kinds {
  readonly Job: JobManifest;
  readonly CronJob: CronJobManifest;
  readonly Module: ModuleManifest;
}

/** A valid manifest, with its warnings. */
export interface Admitted<K extends Manifest["kind"]> {
  readonly manifest: Kinds[K];
  readonly warnings: readonly Diagnostic[];
}

/** Parses a request body as a manifest of this kind. Throws with a diagnostic for each error. */
export function admit<K extends Manifest["kind"]>(kind: K, body: unknown): Admitted<K> {
  const parsed = safeParseManifest(body);
  if (!parsed.ok) throw invalid(parsed.diagnostics);
  const { value, warnings } = parsed;
  if (value.kind !== kind) {
    throw invalid([
      {
        code: "manifest.kind",
        severity: "error",
        message: `found a ${value.kind}, expected a ${kind}`,
        pointer: "/kind",
        found: value.kind,
        allowed: [kind],
        help: "send it to the route of its kind",
      },
    ]);
  }
  return { manifest: value as Kinds[K], warnings };
}

/** Throws unless the manifest has the name in the request's path. */
export function checkPathName(pathName: string, name: string, pointer: string): void {
  if (pathName === name) return;
  throw invalid([
    {
      code: "name.mismatch",
      severity: "error",
      message: `the manifest is named ${name}, and the path says ${pathName}`,
      pointer,
      found: name,
      allowed: [pathName],
      help: "use one name in both places",
    },
  ]);
}

/** Throws unless the name is a DNS-1123 label. */
export function checkLabelName(name: string, what: string): void {
  if (isLabel(name)) return;
  const message = `${what} may have lower-case letters, digits and inner hyphens only, at most 63`;
  throw new Refusal(400, {
    code: "name.invalid",
    message,
    help: "use a DNS label, such as team-a",
    diagnostics: [{ code: "name.invalid", severity: "error", message, found: name }],
  });
}
