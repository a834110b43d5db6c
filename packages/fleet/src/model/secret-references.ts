import type { JobSpec } from "@mesh/jobs";
import { readStored } from "../db/json.ts";

export type SecretReferences = NonNullable<JobSpec["secrets"]>;

/** The key that a reference without one means. */
export const DEFAULT_KEY = "value";

/** Modules have no namespace, so their steps use the secrets of this one. */
export const STEP_NAMESPACE = "default";

/** The references in a Job's stored spec or a schedule's template; none if it is unreadable. */
export function secretsOfWork(stored: string | undefined): SecretReferences {
  type Work = { readonly input?: Pick<JobSpec, "secrets"> } | null;
  const secrets = readStored<Work>(stored, null)?.input?.secrets;
  return Array.isArray(secrets) ? secrets : [];
}
