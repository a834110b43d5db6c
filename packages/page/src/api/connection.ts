import { useEffect, useRef, useState } from "preact/hooks";

// The link to the server: requests, and the stream by which it says that something has changed.

/** A request that was answered with a refusal, or not at all. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  readonly status: number | undefined;
  constructor(message: string, status?: number) {
    super(message);
    this.status = status;
  }
}

export interface Link {
  /** `signedOut`: the server wants a token. `away`: it does not answer, since `since`. */
  readonly state: "opening" | "live" | "away" | "signedOut";
  readonly since: number;
  /** The server does not take the token that it was sent. */
  readonly isRefused: boolean;
  /** Rises with each change on the server. */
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

async function request(path: string, init: RequestInit = {}): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = {
    ...(init.method === "POST" ? { "content-type": "application/json" } : {}),
    ...(token === null ? {} : { authorization: `Bearer ${token}` }),
  };
  const answer = await fetch(`api/${path}`, { ...init, headers }).catch(() => {
    throw new RequestError("The server is not responding.");
  });
  if (answer.ok) return answer;
  const isRefused = token !== null && (answer.status === 401 || isForOthers(answer, init));
  if (isRefused || answer.status === 401) change({ state: "signedOut", isRefused });
  const text = await answer.text();
  throw new RequestError(messageOf(text) ?? `The server returned ${answer.status}.`, answer.status);
}

/** An agent's token is known, and opens nothing here. */
const isForOthers = ({ status }: Response, { method }: RequestInit): boolean =>
  status === 403 && method === undefined;

function messageOf(text: string): string | undefined {
  try {
    const { error } = JSON.parse(text) as { error?: { message?: string; help?: string } };
    if (error?.message === undefined) return undefined;
    return error.help === undefined ? error.message : `${error.message}: ${error.help}`;
  } catch {
    return undefined;
  }
}

/** What is at this path of the API. */
export async function get<T>(path: string): Promise<T> {
  return (await request(path)).json() as Promise<T>;
}

/** Changes something. Whatever is shown is read anew. */
export async function post<T>(path: string): Promise<T> {
  const answer = await request(path, { method: "POST", body: "{}" });
  change({ version: link.version + 1, own: link.own + 1 });
  return answer.json() as Promise<T>;
}

let wake = (): void => undefined;
const pause = (ms: number): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    wake = () => {
      clearTimeout(timer);
      resolve();
    };
  });

/** A server that says nothing for so long is away, whatever the connection looks like. */
const SILENT_MS = 15_000;

/** Follows the server for as long as the page is open, and comes back by itself. */
export async function follow(): Promise<never> {
  for (let tries = 0; ; tries += 1) {
    const gone = new AbortController();
    let late = setTimeout(() => gone.abort(), SILENT_MS);
    try {
      const { body } = await request("live", { signal: gone.signal });
      const reader = (body as ReadableStream<Uint8Array>).getReader();
      for (;;) {
        const { done } = await reader.read();
        if (done) break;
        tries = 0;
        clearTimeout(late);
        late = setTimeout(() => gone.abort(), SILENT_MS);
        change({ state: "live", version: link.version + 1 });
      }
    } catch {
      // What is wrong is the link's state.
    }
    clearTimeout(late);
    if (link.state !== "signedOut") change({ state: "away" });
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

/**
 * What is at a path, read anew whenever the server has news. While that is under way, and while
 * the server is away, the last answer stays.
 */
export function useData<T>(path: string | undefined): Loaded<T> {
  const { version } = useLink();
  const [loaded, set] = useState<Loaded<T> & { readonly path?: string | undefined }>({});
  const last = useRef("");
  useEffect(() => {
    if (path === undefined) return;
    let isWanted = true;
    get<T>(path).then(
      (value) => {
        const text = path + JSON.stringify(value);
        if (!isWanted || text === last.current) return;
        last.current = text;
        set({ path, value });
      },
      (error: RequestError) => {
        last.current = "";
        if (isWanted) set((before) => ({ ...before, path, error }));
      },
    );
    return () => {
      isWanted = false;
    };
  }, [path, version]);
  return loaded.path === path ? loaded : {};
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
