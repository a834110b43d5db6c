/**
 * The text with escapes, so that Kubernetes gives it to the process unchanged. In arguments and
 * values, Kubernetes replaces `$(NAME)` by a variable and `$$` by `$`. Therefore each `$` before
 * another `$` or a `(` is doubled.
 */
export function escapeExpansion(text: string): string {
  return text.replace(/\$(?=[$(])/g, "$$$$");
}

/**
 * How Kubernetes expands a string: `$$` is `$`, and `$(NAME)` is the value of the variable. It
 * stays as it is if there is no such variable.
 */
export function expandVariables(text: string, variables: Readonly<Record<string, string>>): string {
  return text.replace(/\$\$|\$\(([^)]*)\)/g, (found, name: string | undefined) => {
    if (name === undefined) return "$";
    return Object.hasOwn(variables, name) ? (variables[name] as string) : found;
  });
}
