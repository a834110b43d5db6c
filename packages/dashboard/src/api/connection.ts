import { useEffect, useMemo, useState } from "preact/hooks";

// The connection to the server: requests, and the stream of change notifications.

/** A request that was rejected, or got no response. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  readonly status: number | undefined;
  constructor(message: string, status?: number) {
    super(message);
    this.status = status;
  }
}

export interface Link {
  /** `signedOut`: the server refuses access. `away`: it has been unreachable since `since`. */
  readonly state: "opening" | "live" | "away" | "signedOut";
  readonly since: number;
  /** The server does not take the token that it was sent. */
  readonly isRefused: boolean;
  /** Where to sign in, if the server names an address instead of taking a token. */
  readonly loginUrl?: string | undefined;
  /** Rises with each change on the server, and when the tab is shown or hidden. */
  readonly version: number;
  /** Rises with each change that was made from here. */
  readonly own: number;
}

const TOKEN = "mesh.token";
let link: Link = { state: "opening", since: Date.now(), isRefused: false, version: 0, own: 0 };
const listeners = new Set<() => void>();

function change(next: Partial<Link>): void {
  if (next.state !== undefined && next.state !== link.state) next = { since: Date.now(), ...next };
  link = { ...link, ...next };
  for (const listener of listeners) listener();
}

/** Kept for this tab only. */
export function signIn(token: string): void {
  sessionStorage.setItem(TOKEN, token);
  wake();
}

/** Takes the token of a link such as that of `mesh dashboard`, and removes it from the address. */
export function signInFromLink(): void {
  const url = new URL(location.href);
  const token = url.searchParams.get("token");
  if (token === null) return;
  sessionStorage.setItem(TOKEN, token);
  url.searchParams.delete("token");
  history.replaceState(null, "", url);
}

/** Behind a proxy without TLS, a fleet's server knows its own page only by the second header. */
const POST_HEADERS = { "content-type": "application/json", "x-mesh-dashboard": "1" };

async function request(path: string, init: RequestInit = {}): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = {
    ...(init.method === "POST" ? POST_HEADERS : {}),
    ...(token === null ? {} : { authorization: `Bearer ${token}` }),
  };
  const response = await fetch(`api/${path}`, { ...init, headers }).catch(() => {
    throw new RequestError("The server is not responding.");
  });
  if (response.ok) return response;
  const isRefused = token !== null && (response.status === 401 || isForOthers(response, init));
  const { message, help, loginUrl } = await errorOf(response);
  if (isRefused || response.status === 401) {
    change({ state: "signedOut", isRefused, loginUrl });
    // The stream was authorized when it opened, and would go on to report the link as live.
    endStream();
  }
  if (loginUrl !== undefined) throw new RequestError("You are signed out.", response.status);
  const text = message && (help === undefined ? message : `${message}: ${help}`);
  throw new RequestError(text ?? `The server returned ${response.status}.`, response.status);
}

/** An agent's token is known, and opens nothing here. */
const isForOthers = ({ status }: Response, { method }: RequestInit): boolean =>
  status === 403 && method === undefined;

type Refusal = Partial<Record<"message" | "help" | "loginUrl", string>>;

/** A proxy may respond with something other than JSON. */
async function errorOf(response: Response): Promise<Refusal> {
  const body = (await response.json().catch(() => null)) as { error?: Refusal } | null;
  return body?.error ?? {};
}

/** Without a timeout, one lost response would block every later refresh of its path. */
const READ_TIMEOUT_MS = 60_000;

/** Reads a path of the API. */
export async function get<T>(path: string): Promise<T> {
  const response = await request(path, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) });
  return response.json() as Promise<T>;
}

/** Changes something, and reloads all data that is shown. */
export async function post<T>(path: string): Promise<T> {
  const result = await postStep<T>(path);
  reloadAll();
  return result;
}

/** One of many requests of an action. Call `reloadAll` after the last. */
export async function postStep<T>(path: string): Promise<T> {
  return (await request(path, { method: "POST", body: "{}" })).json() as Promise<T>;
}

export const reloadAll = (): void => change({ version: link.version + 1, own: link.own + 1 });

let endStream = (): void => undefined;
let wake = (): void => undefined;
const pause = (ms: number): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    wake = () => {
      clearTimeout(timer);
      resolve();
    };
  });

/**
 * A server that sends nothing for this long counts as unreachable, even if the connection is open.
 */
const SILENT_MS = 15_000;

/** Follows the notification stream while the dashboard is open, and reconnects by itself. */
export async function follow(): Promise<never> {
  document.addEventListener("visibilitychange", () => change({ version: link.version + 1 }));
  for (let tries = 0; ; tries += 1) {
    const gone = new AbortController();
    endStream = () => gone.abort();
    let late = setTimeout(() => gone.abort(), SILENT_MS);
    let hasExpired = false;
    try {
      const { body, headers } = await request("live", { signal: gone.signal });
      const reader = (body as ReadableStream<Uint8Array>).getReader();
      for (;;) {
        const { done } = await reader.read();
        if (done) break;
        tries = 0;
        clearTimeout(late);
        late = setTimeout(() => gone.abort(), SILENT_MS);
        change({ state: "live", version: link.version + 1 });
      }
      // A healthy server ends each stream after a few seconds. A proxy's login page is no stream.
      hasExpired = tries === 0 && /^text\/event-stream/.test(headers.get("content-type") ?? "");
    } catch {
      // What is wrong is the link's state.
    }
    clearTimeout(late);
    if (!hasExpired && link.state !== "signedOut") change({ state: "away" });
    await pause(Math.min(10_000, 500 * 2 ** tries));
  }
}

export function useLink(): Link {
  const [now, set] = useState(link);
  useEffect(() => {
    const listener = (): void => set(link);
    listeners.add(listener);
    listener();
    return () => void listeners.delete(listener);
  }, []);
  return now;
}

export interface Loaded<T> {
  readonly value?: T | undefined;
  readonly error?: RequestError | undefined;
}

export interface Refresh<T> {
  /** With `false`, only a change made from this tab reloads it. For expensive requests. */
  readonly isLive?: boolean | undefined;
  /** Also reloads every second while this holds, for changes that send no notification. */
  readonly pollWhile?: ((value: T) => boolean) | undefined;
}

const POLL_MS = 1_000;

/**
 * The response of a path, reloaded on each notification. The last value stays during a reload and
 * after an error, but never outlives its path.
 */
export function useData<T>(path: string | undefined, refresh: Refresh<T> = {}): Loaded<T> {
  return useLoaded(path, get<T>, refresh);
}

/** Like `useData`, for a value that takes several requests. `read` depends only on `key`. */
export function useLoaded<T>(
  key: string | undefined,
  read: (key: string, signal: AbortSignal) => Promise<T>,
  { isLive = true, pollWhile }: Refresh<T> = {},
): Loaded<T> {
  const { version, own } = useLink();
  const [, render] = useState({});
  const loader = useMemo(
    () => (key === undefined ? undefined : createLoader((signal) => read(key, signal), render)),
    [key],
  );
  const loaded = loader?.current() ?? {};
  useEffect(() => loader?.close, [loader]);
  useEffect(() => loader?.reload(), [loader, isLive ? version : own]);
  // Even an expensive request is repeated after an outage, and made when its tab is shown.
  useEffect(() => {
    if (!isLive && loaded.error && (loaded.error.status ?? 500) >= 500) loader?.reload();
    else loader?.resume();
  }, [version]);
  const isPolling = loaded.value !== undefined && !loaded.error && pollWhile?.(loaded.value);
  useEffect(() => {
    if (!isPolling) return;
    const timer = setInterval(() => loader?.reload(), POLL_MS);
    return () => clearInterval(timer);
  }, [loader, isPolling]);
  return loaded;
}

/**
 * Keeps one read in flight. Reloads requested meanwhile become one more read after it.
 * A hidden tab starts no read; `resume` starts the one that it has left out.
 */
function createLoader<T>(
  read: (signal: AbortSignal) => Promise<T>,
  onChange: (loaded: Loaded<T>) => void,
) {
  const closed = new AbortController();
  let loaded: Loaded<T> = {};
  let isReading = false;
  let isStale = false;
  const readUntilFresh = async (): Promise<void> => {
    isReading = true;
    while (isStale && !document.hidden && !closed.signal.aborted) {
      isStale = false;
      const next: Loaded<T> = await read(closed.signal).then(
        (value) => ({ value }),
        (error: RequestError) => ({ value: loaded.value, error }),
      );
      if (!next.error && JSON.stringify(next) === JSON.stringify(loaded)) continue;
      loaded = next;
      onChange(loaded);
    }
    isReading = false;
  };
  const resume = (): void => void (isReading || readUntilFresh());
  return {
    resume,
    current: () => loaded,
    close: () => closed.abort(),
    reload(): void {
      isStale = true;
      resume();
    },
  };
}

/** The time, anew every few seconds. */
export function useNow(everyMs = 5_000): number {
  const [now, set] = useState(Date.now());
  useEffect(() => {
    const timer = setInterval(() => set(Date.now()), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return now;
}
