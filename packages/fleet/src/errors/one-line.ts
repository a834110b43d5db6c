import { isStoreError } from "@mesh/scheduler";

/** What went wrong, and its help, as one line: for logs, and for people who watch. */
export function oneLine(error: unknown): string {
  const { message = String(error) } = (error ?? {}) as { readonly message?: string };
  const text = isStoreError(error) ? `${error.reason}; ${error.help}` : message;
  return text.trim().replaceAll(/\s*\n\s*/g, "; ");
}
