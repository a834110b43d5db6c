import { safeParseImageReference } from "@mesh/declaration";

export interface RegistryLogin {
  readonly username: string;
  readonly password: string;
}

/** By registry (`ghcr.io`, `127.0.0.1:5000`): what the host's own file holds. */
export type RegistryCredentials = Readonly<Record<string, RegistryLogin>>;

const DOCKER_HUB = "docker.io";
const HUB_ALIAS =
  /^((index|registry|registry-1)\.docker\.io|(registry\.)?hub\.docker\.com)(?=\/|$)/;

/**
 * One spelling for the names that a registry has in the settings of Docker, Podman and Kubernetes:
 * `https://index.docker.io/v1/` is `docker.io`. A path such as that of `ghcr.io/acme` stays.
 */
export function registryName(written: string): string {
  return written
    .toLowerCase()
    .replace(/^https?:\/\//, "")
    .replace(/^([^/]+?)(?::443)?(?:\/v[12])?\/*$/, "$1")
    .replace(/\/+$/, "")
    .replace(HUB_ALIAS, DOCKER_HUB);
}

/** The registry as the image's name has it, or Docker Hub. */
export function registryOf(image: string): string {
  const parsed = safeParseImageReference(image);
  return (parsed.ok ? parsed.value.registry : undefined) ?? DOCKER_HUB;
}

/** The entry with the longest path that matches. Among equals, the image's own spelling wins. */
export function loginFor(
  credentials: RegistryCredentials,
  image: string,
): RegistryLogin | undefined {
  const parsed = safeParseImageReference(image);
  if (!parsed.ok) return undefined;
  const registry = registryOf(image);
  const path = `${registryName(registry)}/${parsed.value.repository}/`;
  const rank = (key: string): number => 2 * registryName(key).length + Number(key === registry);
  const [best] = Object.keys(credentials)
    .filter((key) => path.startsWith(`${registryName(key)}/`))
    .sort((a, b) => rank(b) - rank(a));
  return best === undefined ? undefined : credentials[best];
}
