// What must hold before anything is published.

export interface Checkout {
  readonly repository: string | undefined;
  readonly hasChanges: boolean;
  readonly hasChangesets: boolean;
}

/** There is no default registry, so that no machine's configuration decides where packages go. */
export function parseRegistry(text: string | undefined): URL {
  if (text !== undefined && /^https?:\/\//.test(text) && URL.canParse(text)) return new URL(text);
  const problem = text === undefined ? "--registry is required" : `"${text}" is not an HTTP URL`;
  throw new Error(`${problem}\nhelp: npm run release -- --registry URL`);
}

/** The address of a repository on GitHub, in the form that npm compares with the provenance. */
export function parseRepository(text: string | undefined): string {
  const [, name] = /^([\w-]+\/[\w.-]+?)(?:\.git)?$/.exec(text ?? "") ?? [];
  if (name !== undefined && name !== "OWNER/NAME") return `git+https://github.com/${name}.git`;
  const problem = text ? `"${text}" is not your repository on GitHub` : "expected one repository";
  throw new Error(
    `${problem}\nhelp: name its owner too, as in: npm run release:prepare -- ada/mesh`,
  );
}

/** npm prefers a scope's configured registry to `--registry`, so both are set. */
export function registryFlags(registry: URL, packageId: string): readonly string[] {
  const [scope] = packageId.split("/");
  return [`--registry=${registry.href}`, `--${scope}:registry=${registry.href}`];
}

/** Why the checkout cannot be released. */
export function releaseProblems(checkout: Checkout): readonly string[] {
  const problems: string[] = [];
  if (checkout.repository === undefined) {
    problems.push("package.json has no repository address: run npm run release:prepare");
  }
  if (checkout.hasChangesets) problems.push("changesets are pending: run npm run release:version");
  if (checkout.hasChanges) problems.push("the working tree has changes: commit them");
  return problems;
}
