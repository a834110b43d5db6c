import { useEffect, useState } from "preact/hooks";

export interface Route {
  /** Still percent-encoded. */
  readonly path: string;
  readonly view: string;
  readonly namespace: string;
  readonly name: string;
  readonly params: URLSearchParams;
}

export interface Router extends Route {
  /** Changes the query in a step that Back undoes. Focus and scroll position stay. */
  readonly pushParams: (next: URLSearchParams) => void;
  /** Changes the query without a history entry. */
  readonly replaceParams: (next: URLSearchParams) => void;
}

/** Parses a URL fragment. A segment with malformed percent-encoding is taken literally. */
export function parseRoute(hash: string): Route {
  const [path = "", ...query] = hash.replace(/^#\/?/, "").split("?");
  const [view = "", namespace = "", name = ""] = path.split("/").map(decodeSegment);
  return { path, view, namespace, name, params: new URLSearchParams(query.join("?")) };
}

/** Routes by the URL fragment, so that the dashboard works under any path. */
export function useRouter(): Router {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const onChange = (): void => {
      setHash(location.hash);
      scrollTo(0, 0);
      document.querySelector<HTMLElement>("main")?.focus({ preventScroll: true });
    };
    addEventListener("hashchange", onChange);
    setHash(location.hash);
    return () => removeEventListener("hashchange", onChange);
  }, []);
  const route = parseRoute(hash);
  const navigate = (method: "pushState" | "replaceState", params: URLSearchParams): void => {
    const query = params.toString();
    const next = `#/${route.path}${query && `?${query}`}`;
    if (next !== location.hash) history[method](null, "", next);
    setHash(next);
  };
  return {
    ...route,
    pushParams: (next) => navigate("pushState", next),
    replaceParams: (next) => navigate("replaceState", next),
  };
}

/** A copy of `params` with one parameter set, or without it if `value` is empty. */
export function withParam(params: URLSearchParams, name: string, value: string): URLSearchParams {
  const next = new URLSearchParams(params);
  if (value === "") next.delete(name);
  else next.set(name, value);
  return next;
}

function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}
