import { isStoreError } from "@mesh/scheduler";

/** An error and its help on one line, for logs and health checks. */
export function oneLine(error: unknown): string {
  const { message = String(error) } = (error ?? {}) as { readonly message?: string };
  const text = isStoreError(error) ? `${error.reason}; ${error.help}` : message;
  return text.trim().replaceAll(/\s*\n\s*/g, "; ");
}
