import type { Attempt, QueueJobPage } from "@mesh/views";
import { useLayoutEffect, useRef } from "preact/hooks";
import { useData } from "../api/data.ts";
import { seconds } from "../format/times.ts";
import { countOf } from "../format/words.ts";

/** What a handler logged. It follows new lines unless the user has scrolled up. */
export function Logs({ logs, droppedLogs }: Pick<QueueJobPage, "logs" | "droppedLogs">) {
  const box = useRef<HTMLDivElement>(null);
  const isFollowing = useRef(true);
  useLayoutEffect(() => {
    if (isFollowing.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [logs]);
  const onScroll = ({ currentTarget }: Event): void => {
    const { scrollHeight, scrollTop, clientHeight } = currentTarget as Element;
    isFollowing.current = scrollHeight - scrollTop - clientHeight < 8;
  };
  const hasRetries = logs.some(({ attempt }) => attempt > 1);
  return (
    <section aria-label="Logs">
      <h2>Logs</h2>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, also without a mouse */}
      <div class="card terminal code log" tabIndex={0} ref={box} onScroll={onScroll}>
        {droppedLogs > 0 && <em>{countOf(droppedLogs, "earlier line")} dropped</em>}
        {logs.map(({ at, attempt, text }, i) => (
          <div key={droppedLogs + i}>
            {hasRetries && attempt !== logs[i - 1]?.attempt && <em>Attempt {attempt}</em>}
            <time dateTime={at} title={at}>
              {seconds(Date.parse(at))}
            </time>
            <span>{text}</span>
          </div>
        ))}
      </div>
    </section>
  );
}

interface Piece {
  readonly number: number;
  readonly at: number;
  readonly text: string;
  readonly cut?: number | undefined;
  /** The rest of the output is still on its node, and `tail` is its last lines. */
  readonly isPending?: boolean | undefined;
  readonly tail?: string | undefined;
}

/** The page reloads the output at every change, and megabytes of text take seconds to lay out. */
const MAX_CHARACTERS = 500_000;

/** What an attempt's container printed. */
export function Output({ of }: { readonly of: Attempt }) {
  const { value: pieces } = useData<readonly Piece[]>(
    `output/${encodeURIComponent(of.id)}?maxCharacters=${MAX_CHARACTERS}`,
    { pollWhile: () => of.endedAt === undefined },
  );
  return (
    <section>
      <h2>Output</h2>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, also without a mouse */}
      <pre class="card terminal" tabIndex={0}>
        {pieces?.length === 0 ? "No output." : null}
        {pieces?.map(({ number, at, text, cut, isPending, tail }) => (
          <span key={number}>
            {isPending && (
              <em>
                … The node has not sent the rest yet.{tail && " The output ends with:"}
                {"\n"}
              </em>
            )}
            {cut === undefined ? null : (
              <em>
                … {cut} characters omitted …{"\n"}
              </em>
            )}
            <time title={seconds(at)}>{tail ?? text}</time>
          </span>
        ))}
      </pre>
    </section>
  );
}
