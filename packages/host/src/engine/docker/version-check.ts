import { safeParseImageReference } from "@mesh/declaration";
import type { Clock } from "../../runtime/clock.ts";
import type { RegistryLogin } from "./registries.ts";

// Docker Hub counts each GET of a manifest against the pull quota, and no HEAD. Docker sends a HEAD
// first. Podman sends a GET under every pull policy, so on Podman the agent sends the HEAD itself.

/**
 * Whether the registry still has the local image under this name, given the image's `RepoDigests`.
 * False in any doubt, which leaves the decision to the engine's pull.
 */
export type VersionCheck = (
  image: string,
  localDigests: readonly string[],
  login: RegistryLogin | undefined,
) => Promise<boolean>;

const TIMEOUT_MS = 5_000;
/** A registry that only the engine can reach, as through a proxy, is not asked for this long. */
const UNREACHABLE_MS = 600_000;
const MANIFEST_TYPES = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.docker.distribution.manifest.v2+json",
].join(", ");
const LOOPBACK = /^(localhost|127(\.\d+){3})(:\d+)?$/;

export function createVersionCheck(clock: Clock): VersionCheck {
  const failedAt = new Map<string, number>();
  return async (image, localDigests, login) => {
    const parsed = safeParseImageReference(image);
    if (!parsed.ok) return false;
    const { canonical, tag = "latest", digest } = parsed.value;
    const repository = canonical.replace(/@.*|:[^:/]*$/, "");
    // An image that did not come from this repository gives no reason to contact its registry.
    if (!localDigests.some((one) => one.startsWith(`${repository}@`))) return false;
    const [registry = "", ...path] = repository.split("/");
    if (clock.elapsed() - (failedAt.get(registry) ?? -Infinity) < UNREACHABLE_MS) return false;
    const url = `${originOf(registry)}/v2/${path.join("/")}/manifests/${digest ?? tag}`;
    const timeout = new AbortController();
    const cancel = clock.after(TIMEOUT_MS, () => timeout.abort());
    try {
      const found = await remoteDigest(url, login, timeout.signal);
      return localDigests.includes(`${repository}@${found}`);
    } catch {
      failedAt.set(registry, clock.elapsed());
      return false;
    } finally {
      cancel();
    }
  };
}

function originOf(registry: string): string {
  if (registry === "docker.io") return "https://registry-1.docker.io";
  return `${LOOPBACK.test(registry) ? "http" : "https"}://${registry}`;
}

/** The manifest's digest, or null if the registry refuses to tell. */
async function remoteDigest(
  url: string,
  login: RegistryLogin | undefined,
  signal: AbortSignal,
): Promise<string | null> {
  const head = (headers = {}) =>
    fetch(url, { method: "HEAD", headers: { accept: MANIFEST_TYPES, ...headers }, signal });
  let response = await head();
  if (response.status === 401) response = await head(await authorize(response, login, signal));
  return response.ok ? response.headers.get("docker-content-digest") : null;
}

/** The headers that answer a challenge: the login itself, or a token from the registry's realm. */
async function authorize(
  refusal: Response,
  login: RegistryLogin | undefined,
  signal: AbortSignal,
): Promise<Record<string, string>> {
  const encoded = login && Buffer.from(`${login.username}:${login.password}`).toString("base64");
  const basic = encoded === undefined ? {} : { authorization: `Basic ${encoded}` };
  const challenge = refusal.headers.get("www-authenticate") ?? "";
  if (!/^bearer /i.test(challenge)) return basic;
  const fields = Array.from(challenge.matchAll(/(\w+)="([^"]*)"/g), (match) => match.slice(1));
  const { realm = "", service, scope }: Record<string, string> = Object.fromEntries(fields);
  const url = new URL(realm);
  // A password must not cross the network in plain text.
  if (url.protocol !== "https:" && !LOOPBACK.test(url.host)) return {};
  if (service !== undefined) url.searchParams.set("service", service);
  if (scope !== undefined) url.searchParams.set("scope", scope);
  const response = await fetch(url, { headers: basic, signal });
  const body = await response.text();
  if (!response.ok) return {};
  const { token, access_token } = JSON.parse(body) as Record<string, string>;
  return { authorization: `Bearer ${token ?? access_token}` };
}
