/**
 * The text with escapes, so that Kubernetes gives it to the process unchanged. In arguments and
 * values, Kubernetes replaces `$(NAME)` by a variable and `$$` by `$`. Therefore each `$` before
 * another `$` or a `(` is doubled.
 */
export function escapeExpansion(text: string): string {
  return text.replace(/\$(?=[$(])/g, "$$$$");
}
