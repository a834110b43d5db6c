/** What valibot says about one wrong place, as far as it is needed here. */
interface Issue {
  readonly type: string;
  readonly message: string;
  readonly expected?: string | null;
  readonly received: string;
}

/**
 * What is wrong with a setting, to be read after its name: `is missing`. The schema's own messages
 * stay as they are; those of the library are put into plain words.
 */
export function describeIssue({ type, message, expected, received }: Issue): string {
  if (type === "strict_object" && expected === "never") return "there is no such setting";
  if (!expected || !/^Invalid (key|type|value): /.test(message)) return message;
  if (received === "undefined") return "is missing";
  const allowed = expected.replace(/[()]/g, "").replaceAll(" | ", ", ");
  return `must be ${allowed.includes(", ") ? `one of ${allowed}` : allowed}, found ${received}`;
}
