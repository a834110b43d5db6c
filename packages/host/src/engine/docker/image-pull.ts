import type { Readable } from "node:stream";
import { parseImageReference, safeParseImageReference } from "@mesh/declaration";
import { backoffMs, pause } from "../../runtime/clock.ts";
import type { PullOptions } from "../engine.ts";
import { EngineError, isEngineError, messageOf } from "../errors.ts";
import { type Connection, withTimeout } from "./connection.ts";

/** By registry (`ghcr.io`, `127.0.0.1:5000`): what the host's own file holds. */
export type RegistryCredentials = Readonly<
  Record<string, { readonly username: string; readonly password: string }>
>;

/** A pull without progress for this long is abandoned. */
const IDLE_MS = 300_000;
/** The same where a local copy can run instead. */
const REFRESH_IDLE_MS = 30_000;
/** After so long without another failure, an image's backoff starts over. */
const FAILURE_EXPIRY_MS = 600_000;
/** Where an image without a registry comes from. */
const DEFAULT_REGISTRY = "docker.io";

export interface ImagePuller {
  has(image: string): Promise<boolean>;
  ensure(image: string, options?: PullOptions): Promise<void>;
}

/** Pulls images by policy with their registry's credentials, and backs off after a failure. */
export function createImagePuller(
  connection: Connection,
  credentials: RegistryCredentials,
): ImagePuller {
  const pulls = createPulls(connection, credentials);
  const has = async (image: string): Promise<boolean> => {
    try {
      await withTimeout(connection, connection.docker.getImage(image).inspect());
      return true;
    } catch (error) {
      if ((error as { statusCode?: number }).statusCode === 404) return false;
      throw pullError(image, error);
    }
  };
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

interface Pulls {
  /** Pulls the image, or joins the pull of it that is in progress. */
  run(image: string, idleMs: number): Promise<void>;
  /** Why and for how long the image should not be pulled; `undefined` if it can be now. */
  backoff(image: string): { readonly reason: string; readonly remainingMs: number } | undefined;
}

function createPulls(connection: Connection, credentials: RegistryCredentials): Pulls {
  const { clock } = connection;
  const inProgress = new Map<string, Promise<void>>();
  const failures = new Map<string, { count: number; retryAt: number; reason: string }>();
  const attempt = async (image: string, idleMs: number): Promise<void> => {
    try {
      await pull(connection, image, credentials, idleMs);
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
  const login = Object.hasOwn(credentials, registry) ? credentials[registry] : undefined;
  const authconfig = login === undefined ? undefined : { ...login, serveraddress: registry };
  try {
    const call = connection.docker.createImage(authconfig, { fromImage: image });
    await follow(connection, await withTimeout(connection, call, idleMs), idleMs);
  } catch (error) {
    throw pullError(image, error, login === undefined ? registry : undefined);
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

function pullError(image: string, error: unknown, withoutLogin?: string): EngineError {
  if (isEngineError(error)) return error;
  const status = (error as { statusCode?: number }).statusCode;
  const text = messageOf(error);
  const asksForLogin = /unauthorized|authentication required|no basic auth/i.test(text);
  const hint =
    asksForLogin && withoutLogin !== undefined
      ? `; the host file has no credentials for ${withoutLogin}`
      : "";
  const unreachable = status === undefined && /ECONNREFUSED|ENOENT|ECONNRESET/.test(text);
  return new EngineError(
    unreachable ? "unavailable" : "neverStarted",
    `image ${image} cannot be pulled: ${text}${hint}`,
    { cause: error },
  );
}

function registryOf(image: string): string {
  try {
    return parseImageReference(image).registry ?? DEFAULT_REGISTRY;
  } catch {
    return DEFAULT_REGISTRY;
  }
}
