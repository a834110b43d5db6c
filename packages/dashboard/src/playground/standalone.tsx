import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import "../styles/base.css";
import { TryView } from "./view.tsx";

// "Try an expression" as a page of its own, which needs no server.

const readParams = (): URLSearchParams => new URLSearchParams(location.hash.replace(/^#\??/, ""));

function TryPage() {
  const [params, setParams] = useState(readParams);
  useEffect(() => {
    const read = (): void => setParams(readParams());
    addEventListener("hashchange", read);
    return () => removeEventListener("hashchange", read);
  }, []);
  const write = (next: URLSearchParams): void => {
    history.replaceState(null, "", `#?${next}`);
    setParams(next);
  };
  return (
    <main class="try-page">
      <TryView params={params} onParams={write} />
      <p class="quiet">This page computes everything itself, and sends nothing anywhere.</p>
    </main>
  );
}

render(<TryPage />, document.body);
