import { get } from "node:http";
import { text } from "node:stream/consumers";
import Dockerode from "dockerode";
import type { Clock } from "../../runtime/clock.ts";
import { EngineError, isEngineError, messageOf } from "../errors.ts";

export interface Connection {
  readonly docker: Dockerode;
  readonly socketPath: string;
  readonly clock: Clock;
}

/** The minor version of API 1 that the adapter is written for. */
const API_MINOR = 47;

/**
 * A client that negotiates the API version before its first call, and again after a lost
 * connection or a rejected version, because the engine may have been replaced.
 */
export function negotiatingClient(options: { socketPath: string; timeout?: number }): Dockerode {
  const docker = socketClient(options);
  const { modem } = docker;
  const dial = modem.dial.bind(modem);
  let negotiated: Promise<void> | undefined;
  const negotiate = async (): Promise<void> => {
    const body = await read(options, "/version");
    Object.assign(modem, { version: body && apiVersionFor(JSON.parse(body)) });
  };
  const send = (...[call, callback]: Parameters<typeof dial>) => {
    const attempt = (isRepeat: boolean): void => {
      negotiated ??= negotiate();
      const onResponse: typeof callback = (error, result) => {
        const status = error ? statusOf(error) : 200;
        const isWrongVersion = status === 400 && /client version/.test(messageOf(error));
        if (status === undefined || isWrongVersion) negotiated = undefined;
        if (isWrongVersion && !isRepeat) attempt(true);
        else callback?.(error, result);
      };
      // The library writes the version into the path of its argument.
      negotiated
        .then(() => dial({ ...call }, onResponse))
        .catch((error: Error) => onResponse(error, null));
    };
    attempt(false);
  };
  modem.dial = send;
  return docker;
}

/** The version nearest to the adapter's own in the engine's range, if the engine states one. */
function apiVersionFor(range: { ApiVersion?: string; MinAPIVersion?: string }): string | undefined {
  const [least, most] = [range.MinAPIVersion, range.ApiVersion].map(
    (version) => /^1\.(\d+)$/.exec(version ?? "")?.[1],
  );
  if (most === undefined) return undefined;
  return `v1.${Math.max(Number(least ?? 0), Math.min(Number(most), API_MINOR))}`;
}

/** The path under the negotiated version, for a request that follows a call of the client. */
export function versioned({ docker }: Pick<Connection, "docker">, path: string): string {
  const { version } = docker.modem as { version?: string };
  return version ? `/${version}${path}` : path;
}

interface ReadOptions {
  readonly socketPath: string;
  readonly timeout?: number;
  /** Whether a status from 500 rejects, instead of counting as a refusal. */
  readonly rejectsServerErrors?: boolean;
}

/**
 * The body of a GET, or `undefined` if the engine refuses it. Unlike the client library, it rejects
 * when the response is cut off.
 */
export function read(
  { socketPath, timeout = TIMEOUT_MS, rejectsServerErrors }: ReadOptions,
  path: string,
): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const call = get({ socketPath, path, timeout }, (response) => {
      const { statusCode = 0 } = response;
      text(response).then((body) => {
        if (rejectsServerErrors && statusCode >= 500) reject(new Error(body));
        else resolve(statusCode === 200 ? body : undefined);
      }, reject);
    });
    call.on("timeout", () => call.destroy(new Error(`no response in ${timeout / 1000} s`)));
    call.on("error", reject);
  });
}

/** The objects of a response, which has one on each line; none if the engine refuses. */
export async function query<T>(options: ReadOptions, path: string): Promise<T[]> {
  const body = (await read(options, path)) ?? "";
  return body.split("\n").flatMap((line) => (line.trim() === "" ? [] : [JSON.parse(line)]));
}

/** The HTTP status of a failed call; `undefined` if there was no response. */
export function statusOf(error: unknown): number | undefined {
  const status = (error as { statusCode?: unknown }).statusCode;
  return typeof status === "number" ? status : undefined;
}

/**
 * A client for this socket, whatever the environment holds. The library prefers `DOCKER_HOST` to
 * its options, and throws for a bad one or for missing certificates. It reads the other `DOCKER_`
 * variables only if that one is set, so it is hidden during the synchronous construction.
 */
export function socketClient(options: { socketPath: string; timeout?: number }): Dockerode {
  const { DOCKER_HOST } = process.env;
  delete process.env.DOCKER_HOST;
  try {
    return new Dockerode(options);
  } finally {
    if (DOCKER_HOST !== undefined) process.env.DOCKER_HOST = DOCKER_HOST;
  }
}

/** A start on a busy machine takes seconds; a call that takes longer than this has failed. */
export const TIMEOUT_MS = 120_000;

/**
 * Rejects if the call takes too long: the client library waits forever when the connection breaks
 * during a response. The caller learns the outcome by inspecting the container again.
 */
export function withTimeout<T>(
  { clock }: Pick<Connection, "clock">,
  call: Promise<T>,
  withinMs = TIMEOUT_MS,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(withinMs, () => {
      reject(new EngineError("unavailable", `the engine did not respond in ${withinMs / 1000} s`));
    });
    call.then(resolve, reject).finally(cancel);
  });
}

/** The engine's error message, without the client's preamble about the status. */
export function engineText(error: unknown): string {
  const body = (error as { json?: { message?: unknown } }).json?.message;
  return typeof body === "string" && body !== "" ? body : messageOf(error);
}

export function unavailable(error: unknown): EngineError {
  if (isEngineError(error)) return error;
  return new EngineError("unavailable", engineText(error), { cause: error });
}
