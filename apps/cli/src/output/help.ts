/** What stands below a command's options: lines that can be typed as they are, with `#` notes. */
export function examples(...lines: readonly string[]): string {
  return ["", "Examples:", ...lines.map((line) => `  ${line}`)].join("\n");
}
