import { isTimeZone } from "@mesh/cron";
import type { At } from "@mesh/views";
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { useNow } from "../api/connection.ts";
import { clock, fromNow, moment, viewerZone } from "../times.ts";

// What all views are made of.

/** Where a view is, as the part of the address after `#`. */
export const to = {
  schedules: "#/",
  schedule: (namespace: string, name: string) => `#/schedules/${namespace}/${name}`,
  jobs: "#/jobs",
  job: (namespace: string, id: string) => `#/jobs/${namespace}/${encodeURIComponent(id)}`,
  nodes: "#/nodes",
  try: (expression: string, zone: string, dst?: "Once") =>
    `#/try?${new URLSearchParams({ e: expression, tz: zone, ...(dst ? { dst } : {}) })}`,
};

/** An image as people call it: the usual registry and most of a digest say nothing. */
export const workName = (work: string): string =>
  work
    .replace(/^docker\.io\/(?:library\/)?/, "")
    .replace(/@sha256:([0-9a-f]{7})[0-9a-f]{57}$/, "@$1");

const INSTANT = /\d{4}-\d\d-\d\dT[\d:.]+Z(?: \([^)]*\))?/g;

/** The same text with its instants as whoever reads it would say them. */
export const readable = (text: string, now: number): string =>
  text.replace(INSTANT, (found) => moment(Date.parse(found.split(" ")[0] as string), now));

/** How a status is said to people. */
export const WORDS: Readonly<Record<string, string>> = {
  pending: "waiting",
  running: "running",
  succeeded: "succeeded",
  failed: "failed",
  cancelled: "cancelled",
  skip: "skipped",
  supersede: "superseded",
  expire: "did not run",
  soon: "upcoming",
};

export const Status = ({ of }: { readonly of: string }) => (
  <span class={`pill ${of}`}>{WORDS[of] ?? of}</span>
);

/** An instant where the viewer is; how long ago, and where else it matters, on a second line. */
export function Time({ at, zone }: { readonly at: At; readonly zone?: string | undefined }) {
  const now = useNow();
  const instant = Date.parse(at);
  const isKnown = zone !== undefined && isTimeZone(zone);
  const isElsewhere = isKnown && clock(instant, zone) !== clock(instant);
  const there = isElsewhere ? ` (${clock(instant, zone)} in ${zone})` : "";
  return (
    <time dateTime={at} title={`${at}${there}`} class="numbers">
      {moment(instant, now)}
      {there}
    </time>
  );
}

export function Ago({ at }: { readonly at: At }) {
  return <span class="quiet numbers">{fromNow(Date.parse(at), useNow())}</span>;
}

interface Field {
  readonly name: string;
  readonly label: string;
  readonly type: "text" | "datetime-local";
}

/** Something that changes the server: it says what it will do, does it, and says what it did. */
export interface Action {
  readonly name: string;
  /** What will happen, in a sentence or two. */
  readonly will: string;
  /** What may be said with it; left out where nothing is written. */
  readonly fields?: readonly Field[] | undefined;
  /** Does it, and answers what happened. */
  readonly run: (given: Readonly<Record<string, string>>) => Promise<string>;
  readonly isDanger?: boolean | undefined;
  /** Its name says enough, and it can do no harm: nobody is asked again. */
  readonly isSure?: boolean | undefined;
}

interface Toast {
  readonly text: string;
  readonly isBad: boolean;
}

let ask = (_: Action): void => undefined;
/** Asks whether it is to be done. */
export const propose = (action: Action): void => ask(action);

export function ActionButton({
  action,
  kind = "",
  children,
}: {
  readonly action: Action;
  readonly kind?: "main" | "danger" | "plain" | "" | undefined;
  readonly children?: ComponentChildren;
}) {
  return (
    <button
      type="button"
      class={`action ${kind}`}
      title={action.isSure ? action.will : undefined}
      onClick={() => propose(action)}
    >
      {children ?? action.name}
    </button>
  );
}

/** Does one thing at a time, and keeps what it said of itself. */
function useCarryOut() {
  const [isBusy, setBusy] = useState(false);
  const [toast, setToast] = useState<Toast>();
  const busy = useRef(false);
  useEffect(() => {
    if (toast === undefined || toast.isBad) return;
    const timer = setTimeout(() => setToast(undefined), 12_000);
    return () => clearTimeout(timer);
  }, [toast]);
  const carryOut = async (
    action: Action,
    given: Readonly<Record<string, string>>,
  ): Promise<void> => {
    // A second click means the first.
    if (busy.current) return;
    busy.current = true;
    setBusy(true);
    const told = await action.run(given).then(
      (text) => ({ text, isBad: false }),
      (error: Error) => ({ text: `Action failed: ${error.message}`, isBad: true }),
    );
    busy.current = false;
    setBusy(false);
    setToast(told);
  };
  return { isBusy, toast, setToast, carryOut };
}

/** The question and the answer of every action; one for the whole page. */
export function Actions() {
  const [action, setAction] = useState<Action>();
  const dialog = useRef<HTMLDialogElement>(null);
  const { isBusy, toast, setToast, carryOut } = useCarryOut();
  useEffect(() => {
    ask = (wanted) => {
      setToast(undefined);
      if (wanted.isSure) return void carryOut(wanted, {});
      setAction(wanted);
      dialog.current?.showModal();
    };
  }, []);
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const given = [...form].flatMap(([name, value]) => (value === "" ? [] : [[name, `${value}`]]));
    if (action === undefined) return;
    void carryOut(action, Object.fromEntries(given)).then(() => dialog.current?.close());
  };
  return (
    <>
      <dialog ref={dialog} class="card" aria-labelledby="action">
        <h1 id="action">{action?.name}</h1>
        <p>{action?.will}</p>
        <form onSubmit={onSubmit} key={action?.name}>
          {action?.fields?.map(({ name, label, type }) => (
            <label key={name} class="field">
              {label}
              <input name={name} type={type} />
            </label>
          ))}
          <div class="row end">
            <button type="button" onClick={() => dialog.current?.close()}>
              Go back
            </button>
            <button type="submit" class={action?.isDanger ? "danger" : "main"} disabled={isBusy}>
              {isBusy ? "Working…" : action?.name}
            </button>
          </div>
        </form>
      </dialog>
      <div class="toasts" role="status">
        {toast === undefined ? null : (
          <p class={`card ${toast.isBad ? "bad" : ""}`}>
            {toast.text}{" "}
            <button type="button" class="plain" onClick={() => setToast(undefined)}>
              Close
            </button>
          </p>
        )}
      </div>
    </>
  );
}

/** A list that may not be there yet, or cannot be had. */
export function Fault({ error }: { readonly error?: Error | undefined }) {
  if (error === undefined) return null;
  return (
    <p class="card bad" role="alert">
      {error.message}
    </p>
  );
}

export const zoneName = viewerZone.replaceAll("_", " ");
