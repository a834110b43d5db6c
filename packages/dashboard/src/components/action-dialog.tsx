import { formatCount } from "@mesh/views";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Field, Proposal } from "../api/actions.ts";
import { ErrorMessage, onPropose, ProgressBar } from "./kit.tsx";

interface Toast {
  readonly text: string;
  readonly isBad: boolean;
}

const TOAST_MS = 12_000;

/** The confirmation and the result of every action. Rendered once. */
export function Actions() {
  const [proposal, setProposal] = useState<Proposal>();
  const [toast, setToast] = useState<Toast>();
  useEffect(() => {
    let isRunning = false;
    onPropose(async (action) => {
      // A double click acts once.
      if (isRunning) return;
      setToast(undefined);
      if ("count" in action || !action.isSure) return setProposal(action);
      isRunning = true;
      const control = { signal: new AbortController().signal, onProgress: () => undefined };
      setToast(await action.run({}, control).then(success, failure));
      isRunning = false;
    });
  }, []);
  useEffect(() => {
    if (toast === undefined || toast.isBad) return;
    const timer = setTimeout(() => setToast(undefined), TOAST_MS);
    return () => clearTimeout(timer);
  }, [toast]);
  return (
    <>
      {proposal && (
        <Confirmation
          key={proposal}
          proposal={proposal}
          onResult={setToast}
          onClose={() => setProposal((open) => (open === proposal ? undefined : open))}
        />
      )}
      <div class="toasts" role="status">
        {toast && (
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

const success = (text: string): Toast => ({ text, isBad: false });
const failure = ({ message }: Error): Toast => ({ text: `Action failed: ${message}`, isBad: true });

interface ConfirmationProps {
  readonly proposal: Proposal;
  readonly onResult: (toast: Toast) => void;
  readonly onClose: () => void;
}

/** Takes a proposal through counting, confirmation and execution. Closing the dialog stops it. */
function useConfirmation({ proposal, onResult, onClose }: ConfirmationProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [action, setAction] = useState(proposal);
  const [phase, setPhase] = useState<"asking" | "running" | "stopping">("asking");
  const [done, onProgress] = useState(0);
  const [refusal, setRefusal] = useState<Error>();
  const [stopped] = useState(() => new AbortController());
  const control = { signal: stopped.signal, onProgress };
  const close = (): void => {
    stopped.abort();
    dialog.current?.close();
    onClose();
  };
  const finish = (toast: Toast): void => {
    close();
    onResult(toast);
  };
  useLayoutEffect(() => {
    dialog.current?.showModal();
    if (!("count" in proposal)) return;
    proposal.count(control).then(setAction, (error: Error) => {
      if (!stopped.signal.aborted) finish(failure(error));
    });
  }, []);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (phase !== "asking" || "count" in action) return;
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const given = [...form].flatMap(([name, value]) => (value === "" ? [] : [[name, `${value}`]]));
    setPhase("running");
    setRefusal(undefined);
    onProgress(0);
    // The submit button is about to be disabled.
    dialog.current?.querySelector("button")?.focus();
    action.run(Object.fromEntries(given), control).then(
      (text) => finish(success(text)),
      (error: Error) => {
        if (action.fields === undefined || stopped.signal.aborted) return finish(failure(error));
        // The form stays open, so that its input can be corrected.
        setRefusal(error);
        setPhase("asking");
      },
    );
  };
  const stop = ({ detail }: MouseEvent): void => {
    // The second half of a double click on the submit button can land here.
    if (detail > 1) return;
    stopped.abort();
    setPhase("stopping");
  };
  return { dialog, action, phase, done, refusal, submit, stop, close };
}

function Confirmation(props: ConfirmationProps) {
  const { dialog, action, phase, done, refusal, submit, stop, close } = useConfirmation(props);
  const { name, will, scope = [], fields = [], total, isDanger } = action;
  const isCounting = "count" in action;
  const hasProgress = phase !== "asking" && total !== undefined;
  return (
    <dialog ref={dialog} class="card confirmation" aria-labelledby="action" onClose={close}>
      <h1 id="action">{name}</h1>
      <p aria-live="polite">
        {will}
        {isCounting && done > 0 ? ` ${formatCount(done)} so far.` : ""}
      </p>
      {scope.length > 0 && (
        <dl>
          {scope.map(([label, value]) => (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      )}
      {hasProgress && <ProgressBar done={done} total={total} />}
      <form onSubmit={submit}>
        {fields.map((field) => (
          <Input key={field.name} field={field} />
        ))}
        <ErrorMessage error={refusal} />
        <div class="row end">
          <button type="button" onClick={hasProgress ? stop : close}>
            {hasProgress ? "Stop" : "Go back"}
          </button>
          <button
            type="submit"
            class={isDanger ? "danger" : "main"}
            disabled={isCounting || total === 0 || phase !== "asking"}
          >
            {{ asking: name, running: "Working…", stopping: "Stopping…" }[phase]}
          </button>
        </div>
      </form>
    </dialog>
  );
}

function Input({ field: { name, label, type, value } }: { readonly field: Field }) {
  const attributes =
    type === "checkbox"
      ? { type, value: "true", defaultChecked: value === true }
      : { type, step: type === "number" ? "any" : undefined, defaultValue: value?.toString() };
  return (
    <label class={`field ${type}`}>
      {label}
      <input name={name} {...attributes} />
    </label>
  );
}
