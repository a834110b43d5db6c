import { formatCount } from "@mesh/views";
import { useState } from "preact/hooks";
import { ProgressBar } from "../components/kit.tsx";

/** Laying out a megabyte of text takes seconds on a phone. */
const CHARACTERS_SHOWN = 10_000;

export function Json({ value }: { readonly value: unknown }) {
  const [isExpanded, setExpanded] = useState(false);
  const text = JSON.stringify(value, null, 2);
  const isCut = !isExpanded && text.length > CHARACTERS_SHOWN;
  return (
    <div class="card json">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, also without a mouse */}
      <pre tabIndex={0}>{isCut ? `${text.slice(0, CHARACTERS_SHOWN)}…` : text}</pre>
      {isCut && (
        <button type="button" class="plain" onClick={() => setExpanded(true)}>
          Show all {formatCount(text.length)} characters
        </button>
      )}
    </div>
  );
}

/** A bar for `{ done, total }`. Other fields and other values are shown as JSON. */
export function Progress({ value }: { readonly value: unknown }) {
  const { done, total, ...rest } = Object(value) as Record<string, unknown>;
  if (typeof done !== "number" || typeof total !== "number" || total <= 0) {
    return <Json value={value} />;
  }
  return (
    <div class="card">
      <ProgressBar done={done} total={total} />
      {Object.keys(rest).length > 0 && <Json value={rest} />}
    </div>
  );
}
