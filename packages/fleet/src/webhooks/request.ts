import { parseRetryAfter } from "@mesh/jobs";
import { serverVersion } from "../model/version.ts";
import { type Message, renderBody } from "./formats.ts";
import type { Endpoint, Receiver } from "./receivers.ts";
import { signatureHeaders } from "./signature.ts";

export interface RequestLimits {
  /** Aborts when the server stops. */
  readonly stopping: AbortSignal;
  readonly timeoutMs: number;
}

/** Why an attempt failed. */
export interface Failure {
  /** Safe to log: it quotes neither the request nor the response, which may echo the request. */
  readonly reason: string;
  readonly status?: number;
  /** The pause that a receiver has asked for. */
  readonly retryAfterMs?: number | undefined;
}

const USER_AGENT = { "user-agent": `mesh/${serverVersion}` };

/** Makes one attempt within the timeout. Returns nothing if the receiver accepted the message. */
export function post(
  receiver: Endpoint["receiver"],
  message: Message,
  sentAt: number,
  limits: RequestLimits,
): Promise<Failure | undefined> {
  const body = JSON.stringify(renderBody(receiver.format, message));
  const headers = headersOf(receiver, { id: message.notice.id, sentAt, body });
  const statusOf = receiver.format === "teams" ? teamsStatus : undefined;
  const pauseOf = (response: Response) => requestedPauseMs(receiver, response, sentAt);
  return request(receiver.url, { method: "POST", headers, body }, limits, statusOf, pauseOf);
}

/** Makes one request within the timeout, and follows no redirect. Returns nothing on success. */
export async function request(
  url: string,
  init: Pick<RequestInit, "method" | "headers" | "body">,
  { stopping, timeoutMs }: RequestLimits,
  statusOf = async ({ status }: Response): Promise<number> => status,
  pauseOf?: (response: Response) => number | undefined,
): Promise<Failure | undefined> {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  const timer = setTimeout(abort, timeoutMs);
  const signal = AbortSignal.any([stopping, controller.signal]);
  try {
    const response = await fetch(url, {
      headers: USER_AGENT,
      ...init,
      redirect: "manual",
      signal,
    });
    const status = await statusOf(response);
    if (status >= 200 && status < 300) return undefined;
    return { reason: `it returned HTTP ${status}`, status, retryAfterMs: pauseOf?.(response) };
  } catch (error) {
    if (signal.aborted) return { reason: `it timed out after ${timeoutMs / 1000} s` };
    return { reason: `the request failed (${errorCode(error as Error)})` };
  } finally {
    clearTimeout(timer);
    // Closes the connection of a response that has not ended.
    abort();
  }
}

const JSON_TYPE = /^application\/([\w.-]+\+)?json\s*(;[^,]*)?$/i;

const DISCORD_HOST = /(^|\.)discord(app)?\.com$/;
/** A webhook's URL as Discord shows it has no API version, which selects version 6. */
const BEFORE_DISCORD_V8 = /^\/api\/(v[67]\/)?webhooks\//;

/**
 * Before version 8, Discord's API sends `Retry-After` in milliseconds. Its other header is in
 * seconds in every version, and so is the `Retry-After` of a proxy in front of it.
 */
function requestedPauseMs(
  { url, format }: Receiver,
  { headers }: Response,
  now: number,
): number | undefined {
  const { hostname, pathname } = new URL(url);
  const retryAfter = headers.get("retry-after") ?? undefined;
  const resetAfter = headers.get("x-ratelimit-reset-after");
  const isDiscord = format === "discord" || DISCORD_HOST.test(hostname);
  const isFromApi = resetAfter !== null || JSON_TYPE.test(headers.get("content-type") ?? "");
  return isDiscord && isFromApi && BEFORE_DISCORD_V8.test(pathname)
    ? Math.ceil(Math.max(Number(retryAfter) || 0, Number(resetAfter) * 1000 || 0))
    : parseRetryAfter(retryAfter, now);
}

function headersOf(receiver: Receiver, attempt: Parameters<typeof signatureHeaders>[1]): Headers {
  const { secret } = receiver;
  const signed = secret === undefined ? {} : signatureHeaders([secret].flat(), attempt);
  const headers = new Headers(USER_AGENT);
  // The constructor would join the values of names that differ only in case.
  for (const [name, value] of Object.entries({ ...receiver.headers, ...signed })) {
    headers.set(name, value);
  }
  if (!JSON_TYPE.test(headers.get("content-type") ?? "")) {
    headers.set("content-type", "application/json");
  }
  return headers;
}

/** A Teams connector reports errors, throttling included, in the body of a 200 response. */
async function teamsStatus(response: Response): Promise<number> {
  const text = await startOfBody(response);
  return Number(/endpoint returned HTTP error (\d{3})/.exec(text)?.[1] ?? response.status);
}

const READ_LENGTH = 1024;

/** The first characters of a response with the status 200. Empty for any other. */
export async function startOfBody({ status, body }: Response): Promise<string> {
  if (status !== 200 || body === null) return "";
  let text = "";
  try {
    for await (const chunk of body) {
      text += Buffer.from(chunk).toString();
      if (text.length >= READ_LENGTH) break;
    }
  } catch {
    // The status has arrived, so a body that breaks off is no reason to send a duplicate.
  }
  return text;
}

/** Error messages can quote the URL or a header; codes cannot. */
function errorCode(error: Error): string {
  const { code, name, message } = (error.cause ?? error) as NodeJS.ErrnoException;
  return message === "bad port" ? "fetch blocks this port: use another" : (code ?? name);
}
