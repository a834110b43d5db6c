import { type Attempt, plainText, type QueueJobPage, type StreamEnd } from "@mesh/views";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { useData } from "../api/data.ts";
import { segmentOf } from "../api/links.ts";
import { Empty, Loading } from "../components/kit.tsx";
import { seconds } from "../format/times.ts";
import { countOf } from "../format/words.ts";
import { type Piece, plainPieces } from "./output-pieces.ts";

/** The properties of a box that shows the end of `content`, unless the user has scrolled up. */
function useFollowing<Box extends HTMLElement>(content: unknown) {
  const ref = useRef<Box>(null);
  const isFollowing = useRef(true);
  useLayoutEffect(() => {
    if (isFollowing.current) ref.current?.scrollTo(0, ref.current.scrollHeight);
  }, [content]);
  const onScroll = ({ currentTarget }: Event): void => {
    const { scrollHeight, scrollTop, clientHeight } = currentTarget as Element;
    isFollowing.current = scrollHeight - scrollTop - clientHeight < 8;
  };
  // The box takes the focus, so that it can be scrolled without a mouse.
  return { ref, onScroll, tabIndex: 0 };
}

/** What a handler logged. */
export function Logs({ logs, droppedLogs }: Pick<QueueJobPage, "logs" | "droppedLogs">) {
  const following = useFollowing<HTMLDivElement>(logs);
  const hasRetries = logs.some(({ attempt }) => attempt > 1);
  return (
    <section aria-label="Logs">
      <h2>Logs</h2>
      <div class="card terminal code log" {...following}>
        {droppedLogs > 0 && <em>{countOf(droppedLogs, "earlier line")} dropped</em>}
        {logs.map(({ at, attempt, text }, i) => (
          <div key={droppedLogs + i}>
            {hasRetries && attempt !== logs[i - 1]?.attempt && <em>Attempt {attempt}</em>}
            <time dateTime={at} title={at}>
              {seconds(Date.parse(at))}
            </time>
            <span>{plainText(text)}</span>
          </div>
        ))}
      </div>
    </section>
  );
}

/** The end of what a handler emitted. */
export function Stream({ text, isCut }: StreamEnd) {
  const following = useFollowing<HTMLPreElement>(text);
  return (
    <section aria-label="Stream">
      <h2>Stream</h2>
      <pre class="card terminal" {...following}>
        {isCut && <em>… earlier values omitted …{"\n"}</em>}
        {plainText(text)}
      </pre>
    </section>
  );
}

/** What the container of each attempt printed, the latest first. */
export function Output({ attempts }: { readonly attempts: readonly Attempt[] }) {
  const started = attempts
    .flatMap((attempt, i) => (attempt.startedAt === undefined ? [] : { attempt, number: i + 1 }))
    .reverse();
  if (started.length === 0) return null;
  return (
    <section aria-label="Output" class="output">
      <h2>Output</h2>
      {started.map((one, i) => (
        <AttemptOutput key={one.attempt.id} {...one} isLatest={i === 0} />
      ))}
    </section>
  );
}

/** An earlier attempt's output is read only once the user opens it. */
function AttemptOutput(props: {
  readonly attempt: Attempt;
  readonly number: number;
  readonly isLatest: boolean;
}) {
  const [isOpen, setOpen] = useState(props.isLatest);
  return (
    <details open={isOpen} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>Attempt {props.number}</summary>
      {isOpen && <Printed of={props.attempt} />}
    </details>
  );
}

/** The page reloads the output at every change, and megabytes of text take seconds to lay out. */
const MAX_CHARACTERS = 500_000;

function Printed({ of }: { readonly of: Attempt }) {
  const { value } = useData<readonly Piece[]>(
    `output/${segmentOf(of.id)}?maxCharacters=${MAX_CHARACTERS}`,
    { pollWhile: () => of.endedAt === undefined },
  );
  const pieces = useMemo(() => value && plainPieces(value), [value]);
  const following = useFollowing<HTMLPreElement>(pieces);
  if (pieces === undefined) return <Loading />;
  if (pieces.length === 0)
    return <Empty>{of.endedAt === undefined ? "No output has arrived yet." : "No output."}</Empty>;
  return (
    <pre class="card terminal" {...following}>
      {pieces.map(({ number, at, text, cut, isPending, tail }) => (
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
          <time title={seconds(at)}>{text}</time>
        </span>
      ))}
    </pre>
  );
}
