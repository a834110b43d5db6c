/** Shorter values are removed only where they are a whole word, to keep the message readable. */
const LEAST_INNER_LENGTH = 4;

/** A message or output with `$NAME` in place of each variable's value, or of a line of it. */
export function maskSecretValues(
  message: string,
  variables: Readonly<Record<string, string>>,
): string {
  const names = new Map<string, string>();
  for (const [name, value] of Object.entries(variables)) {
    const lines = value.split(/[\r\n]+/).map((line) => line.trim());
    for (const form of [value, ...lines].flatMap((one) => [
      one,
      JSON.stringify(one).slice(1, -1),
    ])) {
      if (form.trim() !== "" && message.includes(form)) names.set(form, name);
    }
  }
  if (names.size === 0) return message;
  // Longest first, because one value can contain another.
  const patterns = [...names.keys()]
    .sort((a, b) => b.length - a.length)
    .map((form) => {
      const literal = RegExp.escape(form);
      return form.length < LEAST_INNER_LENGTH ? `(?<!\\w)${literal}(?!\\w)` : literal;
    });
  return message.replace(new RegExp(patterns.join("|"), "g"), (form) => `$${names.get(form)}`);
}
