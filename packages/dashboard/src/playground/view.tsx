import {
  admitTimeZone,
  type CronExpression,
  describeCron,
  isSatisfiable,
  safeParseCron,
} from "@mesh/cron";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import "../styles/playground.css";
import { useNow } from "../api/connection.ts";
import { MINUTE, viewerZone } from "../format/times.ts";
import { clockChanges, type Reading } from "./clock-changes.ts";
import { type Correction, correctionsOf } from "./corrections.ts";
import { readElsewhere } from "./dialects.ts";
import { CopyLink, LineField, ParseError, ZoneField } from "./fields.tsx";
import { ElsewhereTable, NextTimes, WhenClocksChange } from "./results.tsx";

// What does this crontab line mean here, and what did it mean there?

export interface TryProps {
  /** `e`: the expression, `tz`: its time zone, `dst`: `Once` or absent. */
  readonly params: URLSearchParams;
  /** Gets what belongs into the address, a moment after the last key. */
  readonly onParams: (next: URLSearchParams) => void;
}

interface Form extends Reading {
  readonly expression: string;
}

/** Some systems have no zone, or one that only they know. */
const home = admitTimeZone(viewerZone).ok ? viewerZone : "UTC";

function readForm(params: URLSearchParams): Form {
  return {
    expression: (params.get("e") ?? "").replace(/[\r\n]+/g, " "),
    timeZone: params.get("tz") || home,
    dst: params.get("dst") === "Once" ? "Once" : undefined,
  };
}

function writeForm({ expression, timeZone, dst }: Form): URLSearchParams {
  if (expression === "") return new URLSearchParams();
  const once = dst === undefined ? {} : { dst };
  return new URLSearchParams({ e: expression, tz: timeZone, ...once });
}

/** Browsers refuse to change the address with each key. */
const PAUSE_MS = 300;

/** The form, which follows the address and is followed by it. */
function useForm({ params, onParams }: TryProps): [Form, (change: Partial<Form>) => void] {
  const address = String(params);
  const known = useRef(address);
  const [form, set] = useState(() => readForm(params));
  useEffect(() => {
    if (address === known.current) return;
    known.current = address;
    set(readForm(new URLSearchParams(address)));
  }, [address]);
  useEffect(() => {
    const next = writeForm(form);
    if (String(next) === known.current || !admitTimeZone(form.timeZone).ok) return;
    const timer = setTimeout(() => {
      known.current = String(next);
      onParams(next);
    }, PAUSE_MS);
    return () => clearTimeout(timer);
  }, [form]);
  return [form, (change) => set((before) => ({ ...before, ...change }))];
}

const HINT = "Minute, hour, day of month, month and weekday; or a whole line of a crontab.";

export function TryView(props: TryProps) {
  const [form, change] = useForm(props);
  const { expression, dst } = form;
  const isEmpty = expression.trim() === "";
  const result = useMemo(() => safeParseCron(expression), [expression]);
  const cron = result.ok ? result.value : undefined;
  const error = isEmpty || result.ok ? undefined : result.diagnostics[0];
  const corrections = useMemo(() => (error ? correctionsOf(expression) : []), [expression]);
  const zone = useMemo(() => admitTimeZone(form.timeZone), [form.timeZone]);
  // While a zone is being typed, the result stays as it was.
  const known = useRef(home);
  if (zone.ok) known.current = zone.value;
  const timeZone = known.current;
  const status = useRef<HTMLDivElement>(null);
  const onTry = (next: Correction): void => {
    change({ expression: next.expression, timeZone: next.timeZone ?? timeZone });
    // The button that was pressed may be gone.
    status.current?.focus();
  };
  return (
    <div class="try">
      <h1>Try an expression</h1>
      <p class="quiet">What a crontab line means here, and what it means elsewhere.</p>
      <div class="card try-form">
        <div>
          <LineField
            text={expression}
            error={error}
            onText={(text) => change({ expression: text })}
          />
          <div id="try-status" aria-live="polite" tabIndex={-1} ref={status}>
            {isEmpty && <p class="quiet">{HINT}</p>}
            {cron && <p class="try-meaning">{describeCron(cron)}</p>}
            {error && <ParseError error={error} corrections={corrections} onTry={onTry} />}
          </div>
        </div>
        <div>
          <ZoneField
            timeZone={form.timeZone}
            error={zone.ok ? undefined : zone.diagnostics[0]}
            onZone={(name) => change({ timeZone: name })}
          />
          {cron && <CopyLink params={writeForm({ expression, timeZone, dst })} />}
        </div>
      </div>
      {isEmpty ? (
        <Examples onTry={onTry} />
      ) : (
        <Result
          cron={cron}
          corrections={corrections}
          onTry={onTry}
          form={{ expression, timeZone, dst }}
          onDst={(next) => change({ dst: next })}
        />
      )}
    </div>
  );
}

interface ResultProps {
  readonly form: Form;
  readonly cron: CronExpression | undefined;
  readonly corrections: readonly Correction[];
  readonly onTry: (next: Correction) => void;
  readonly onDst: (dst: "Once" | undefined) => void;
}

function Result({ form, cron, corrections, onTry, onDst }: ResultProps) {
  const { expression, timeZone, dst } = form;
  const time = useNow();
  const now = time - (time % MINUTE);
  const changes = useMemo(() => clockChanges(timeZone, now), [timeZone, now]);
  const results = useMemo(
    () => readElsewhere(expression, { timeZone, dst, now, changes }),
    [expression, dst, changes],
  );
  const reading = { timeZone, dst };
  const isKnown = cron !== undefined || results.some(({ verdict }) => verdict !== "Not accepted");
  return (
    <div class="try-result">
      {cron && isSatisfiable(cron) && (
        <>
          <NextTimes cron={cron} reading={reading} now={now} />
          <WhenClocksChange
            cron={cron}
            reading={reading}
            now={now}
            changes={changes}
            onDst={onDst}
          />
        </>
      )}
      {isKnown && (
        <ElsewhereTable
          results={results}
          offered={corrections.map(({ expression: text }) => text)}
          onTry={(text) => onTry({ expression: text })}
        />
      )}
    </div>
  );
}

const EXAMPLES = [
  ["0 9 * * 1-5", "every workday at 09:00"],
  ["*/15 8-17 * * *", "every quarter of an hour by day"],
  ["0 9 15-21 * 5", "the third Friday of a month"],
  ["30 2 * * *", "a time that some nights do not have"],
  ["0 0 13 * 5", "Friday the 13th, or every 13th and every Friday?"],
  ["0 9 * * MON-FRI /usr/bin/report", "a line from a crontab"],
  ["0 0/5 14 ? * 2-6", "a schedule of Quartz"],
] as const;

function Examples({ onTry }: Pick<ResultProps, "onTry">) {
  return (
    <section>
      <h2>For example</h2>
      <ul class="card try-examples">
        {EXAMPLES.map(([text, what]) => (
          <li key={text}>
            <button type="button" class="code" onClick={() => onTry({ expression: text })}>
              {text}
            </button>
            {what}
          </li>
        ))}
      </ul>
    </section>
  );
}
