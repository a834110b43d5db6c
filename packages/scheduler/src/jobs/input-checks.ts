import { decodeInput } from "../model/input.ts";
import type { WorkerRuntime } from "../runtime/context.ts";

/**
 * Validates a Job's input against its schema after a round trip through JSON, because the handler
 * gets the decoded value.
 */
export function checkStoredInput(
  { definitions }: WorkerRuntime,
  work: string,
  json: string,
  index?: number,
): Promise<unknown> | undefined {
  const hasSchema = definitions?.contractOf(work)?.input !== undefined;
  const input: unknown = hasSchema ? decodeInput(JSON.parse(json)).input : undefined;
  return definitions?.checkInput({ work, input }, index);
}
