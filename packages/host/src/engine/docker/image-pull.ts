import type { Readable } from "node:stream";
import { safeParseImageReference } from "@mesh/declaration";
import { backoffMs, pause } from "../../runtime/clock.ts";
import type { PullOptions } from "../engine.ts";
import { EngineError, isEngineError, messageOf } from "../errors.ts";
import { type Connection, withTimeout } from "./connection.ts";
import { loginFor, type RegistryCredentials, registryName, registryOf } from "./registries.ts";
import type { VersionCheck } from "./version-check.ts";

/** A pull without progress for this long is abandoned. */
const IDLE_MS = 300_000;
/** The same where a local copy can run instead. */
const REFRESH_IDLE_MS = 30_000;
/** After so long without another failure, an image's backoff starts over. */
const FAILURE_EXPIRY_MS = 600_000;
/**
 * Failures that no login can fix. Registries and engines word a refusal in too many ways to list
 * those instead, and Docker Hub reports a private image as missing.
 */
const NOT_REFUSALS = [
  /no progress for|engine disconnected|no space left/,
  /dial tcp|i\/o timeout|handshake timeout|deadline exceeded|connection reset|x509:/,
  /no matching manifest|no image found in/,
];

export interface ImagePuller {
  has(image: string): Promise<boolean>;
  ensure(image: string, options?: PullOptions): Promise<void>;
}

/** Pulls images by policy with their registry's credentials, and backs off after a failure. */
export function createImagePuller(
  connection: Connection,
  credentials: RegistryCredentials,
  versionCheck?: VersionCheck,
): ImagePuller {
  const isCurrent = async (image: string): Promise<boolean> => {
    if (versionCheck === undefined) return false;
    const digests = (await localDigests(connection, image)) ?? [];
    return versionCheck(image, digests, loginFor(credentials, image));
  };
  const pulls = createPulls(connection, async (image, idleMs) => {
    if (!(await isCurrent(image))) await pull(connection, image, credentials, idleMs);
  });
  const has = async (image: string): Promise<boolean> =>
    (await localDigests(connection, image)) !== undefined;
  const ensure = async (image: string, options: PullOptions = {}): Promise<void> => {
    const { policy, onFallback, beforePull, signal = new AbortController().signal } = options;
    if (policy !== "Always" && (await has(image))) {
      if (policy !== undefined || !isLatest(image)) return;
      const backoff = pulls.backoff(image);
      if (backoff !== undefined) return onFallback?.(backoff.reason);
      await beforePull?.();
      return pulls.run(image, REFRESH_IDLE_MS).catch((error) => onFallback?.(messageOf(error)));
    }
    if (policy === "Never") {
      const message = `image ${image} is not on this node, and imagePullPolicy is Never`;
      throw new EngineError("neverStarted", `${message}; load it there, or change the policy`);
    }
    const backoff = pulls.backoff(image);
    if (backoff !== undefined) await pause(connection.clock, backoff.remainingMs, signal);
    signal.throwIfAborted();
    await beforePull?.();
    return pulls.run(image, IDLE_MS);
  };
  return { has, ensure };
}

/** The `RepoDigests` of the engine's copy; `undefined` if it has no copy. */
async function localDigests(
  connection: Connection,
  image: string,
): Promise<readonly string[] | undefined> {
  try {
    const found = await withTimeout(connection, connection.docker.getImage(image).inspect());
    return found.RepoDigests ?? [];
  } catch (error) {
    if ((error as { statusCode?: number }).statusCode === 404) return undefined;
    throw pullError(image, error);
  }
}

interface Pulls {
  /** Pulls the image, or joins the pull of it that is in progress. */
  run(image: string, idleMs: number): Promise<void>;
  /** Why and for how long the image should not be pulled; `undefined` if it can be now. */
  backoff(image: string): { readonly reason: string; readonly remainingMs: number } | undefined;
}

function createPulls({ clock }: Connection, update: Pulls["run"]): Pulls {
  const inProgress = new Map<string, Promise<void>>();
  const failures = new Map<string, { count: number; retryAt: number; reason: string }>();
  const attempt = async (image: string, idleMs: number): Promise<void> => {
    try {
      await update(image, idleMs);
      failures.delete(image);
    } catch (error) {
      const now = clock.elapsed();
      for (const [other, { retryAt }] of failures) {
        if (now - retryAt > FAILURE_EXPIRY_MS) failures.delete(other);
      }
      const count = (failures.get(image)?.count ?? 0) + 1;
      failures.set(image, { count, retryAt: now + backoffMs(count), reason: messageOf(error) });
      throw error;
    } finally {
      inProgress.delete(image);
    }
  };
  return {
    run(image, idleMs) {
      const running = inProgress.get(image) ?? attempt(image, idleMs);
      inProgress.set(image, running);
      return running;
    },
    backoff(image) {
      const failure = failures.get(image);
      if (failure === undefined) return undefined;
      const remainingMs = failure.retryAt - clock.elapsed();
      return remainingMs > 0 ? { reason: failure.reason, remainingMs } : undefined;
    },
  };
}

function isLatest(image: string): boolean {
  const parsed = safeParseImageReference(image);
  if (!parsed.ok) return false;
  const { digest, tag = "latest" } = parsed.value;
  return digest === undefined && tag === "latest";
}

async function pull(
  connection: Connection,
  image: string,
  credentials: RegistryCredentials,
  idleMs: number,
): Promise<void> {
  const registry = registryOf(image);
  const login = loginFor(credentials, image);
  const authconfig = login === undefined ? undefined : { ...login, serveraddress: registry };
  try {
    const call = connection.docker.createImage(authconfig, { fromImage: image });
    await follow(connection, await withTimeout(connection, call, idleMs), idleMs);
  } catch (error) {
    const entry = `credentials for ${registryName(registry)}`;
    const help =
      login === undefined
        ? `the agent has no ${entry}, so set registryCredentials in its file if a login is needed`
        : `the agent used the ${entry} from registryCredentials in its file`;
    throw pullError(image, error, help);
  }
}

/** Resolves when the pull ends, and rejects if it fails or stalls. */
function follow(
  { docker, clock }: Connection,
  stream: NodeJS.ReadableStream,
  idleMs: number,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => {
      reject(new Error(`no progress for ${idleMs / 1000} s`));
      (stream as Readable).destroy();
    };
    let cancel = clock.after(idleMs, giveUp);
    const goOn = (): void => {
      cancel();
      cancel = clock.after(idleMs, giveUp);
    };
    // A refusal may come as an entry of a stream that began with status 200.
    const end = (error: Error | null, entries: unknown[]): void => {
      cancel();
      const refusal = (entries ?? []).map(refusalOf).find((text) => text !== undefined);
      if (error !== null) reject(error);
      else if (refusal !== undefined) reject(new Error(refusal));
      else resolve();
    };
    docker.modem.followProgress(stream, end, goOn);
    stream.once("close", () => end(new Error("the engine disconnected"), []));
  });
}

/** Docker has deprecated `error` in favour of `errorDetail`, whose message is optional. */
function refusalOf(entry: unknown): string | undefined {
  const { error, errorDetail } = entry as { error?: string; errorDetail?: { message?: string } };
  return errorDetail?.message || error || (errorDetail ? JSON.stringify(errorDetail) : undefined);
}

/** `loginHelp` is added if the registry may have refused the pull. */
function pullError(image: string, error: unknown, loginHelp?: string): EngineError {
  if (isEngineError(error)) return error;
  const status = (error as { statusCode?: number }).statusCode;
  const text = messageOf(error).trimEnd();
  const unreachable = status === undefined && /ECONNREFUSED|ENOENT|ECONNRESET/.test(text);
  const mayBeRefusal =
    loginHelp !== undefined && !unreachable && !NOT_REFUSALS.some((one) => one.test(text));
  const hint = mayBeRefusal ? `; ${loginHelp}` : "";
  return new EngineError(
    unreachable ? "unavailable" : "neverStarted",
    `image ${image} cannot be pulled: ${text}${hint}`,
    { cause: error },
  );
}
