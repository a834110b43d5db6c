import { CRON_DIALECTS, type CronDialect, type Diagnostic } from "@mesh/cron";
import { useMemo, useState } from "preact/hooks";
import { viewerZone } from "../format/times.ts";
import type { Reading } from "./clock-changes.ts";
import type { Correction, MisspeltMacro } from "./corrections.ts";
import { sentence } from "./dialects.ts";

// The fields of "Try an expression", each with its error and suggested fixes.

/** What a button puts into the form. Only the time zone is kept if it is absent. */
export interface Choice {
  readonly expression: string;
  readonly dialect?: CronDialect | undefined;
  readonly timeZone?: string | undefined;
  readonly dst?: Reading["dst"];
}

interface LineProps {
  readonly text: string;
  readonly error: Diagnostic | undefined;
  readonly onText: (text: string) => void;
}

/** An expression that is still being typed is not shown as an error. */
const isUnfinished = (text: string, { code }: Diagnostic): boolean =>
  code.endsWith(".fields") && text.trim().split(/\s+/).length < 5;

/** The expression, with carets under its error. */
export function LineField({ text, error, onText }: LineProps) {
  const [scrolled, setScrolled] = useState(0);
  const isWrong = error !== undefined && !isUnfinished(text, error);
  const start = (isWrong && error.range?.start.offset) || 0;
  const end = (isWrong && error.range?.end.offset) || 0;
  return (
    <label class="try-line">
      Expression
      <input
        class="code"
        value={text}
        spellcheck={false}
        autocomplete="off"
        autocapitalize="off"
        aria-invalid={isWrong}
        aria-describedby="try-status"
        onInput={(event) => onText(event.currentTarget.value)}
        onScroll={(event) => setScrolled(event.currentTarget.scrollLeft)}
      />
      <span class="code try-carets" aria-hidden="true">
        <span style={{ marginLeft: `${-scrolled}px` }}>
          {/* The text itself keeps the place, however wide its characters are. */}
          <span>{text.slice(0, start)}</span>
          {"^".repeat(end - start)}
        </span>
      </span>
    </label>
  );
}

interface ParseErrorProps {
  readonly text: string;
  readonly error: Diagnostic;
  readonly corrections: readonly Correction[];
  readonly onTry: (choice: Choice) => void;
}

/** What is wrong with the expression, and what it means in the dialects that accept it. */
export function ParseError({ text, error, corrections, onTry }: ParseErrorProps) {
  // The advice would repeat the corrections.
  const advice = corrections.length === 0 && error.advice;
  return (
    <>
      <p class={isUnfinished(text, error) ? "quiet" : "bad"}>{sentence(error.message)}</p>
      {error.help && <p class="quiet">{sentence(error.help)}</p>}
      {advice && <p class="quiet">{sentence(advice)}</p>}
      {corrections.map(({ expression, dialects, description, timeZone }) => (
        <p class="row" key={description}>
          <span class="quiet">
            Read {expression === text.trim() ? "it" : <code>{expression}</code>} as
          </span>
          {dialects.map((dialect) => (
            <button
              key={dialect ?? STRICT}
              type="button"
              onClick={() => onTry({ expression, dialect, timeZone })}
            >
              {dialect ?? STRICT}
            </button>
          ))}
          {description}
          {timeZone && <span class="quiet">{timeZone}</span>}
        </p>
      ))}
    </>
  );
}

export function MacroError(props: { readonly macro: MisspeltMacro; readonly onFix: () => void }) {
  const { typed, meant } = props.macro;
  return (
    <p>
      <span class="bad">{typed} is not a known macro.</span> Did you mean{" "}
      <button type="button" class="code" onClick={props.onFix}>
        {meant}
      </button>
      ?
    </p>
  );
}

const STRICT = "five strict fields";

/** The dialect with this name, if there is one. */
export const dialectOf = (name: string | null): CronDialect | undefined =>
  CRON_DIALECTS.find((dialect) => dialect === name);

interface DialectProps {
  readonly dialect: CronDialect | undefined;
  readonly seed: string | undefined;
  readonly onDialect: (dialect: CronDialect | undefined) => void;
  readonly onSeed: (seed: string | undefined) => void;
}

export function DialectFields({ dialect, seed, onDialect, onSeed }: DialectProps) {
  return (
    <>
      <label>
        Dialect
        <select
          value={dialect ?? ""}
          onChange={(event) => onDialect(dialectOf(event.currentTarget.value))}
        >
          <option value="">{STRICT}</option>
          {CRON_DIALECTS.map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      </label>
      {dialect === "cron-parser" && (
        <label>
          Seed for H
          <input
            value={seed ?? ""}
            spellcheck={false}
            autocomplete="off"
            onInput={(event) => onSeed(event.currentTarget.value || undefined)}
          />
        </label>
      )}
    </>
  );
}

interface ZoneProps {
  readonly timeZone: string;
  readonly error: Diagnostic | undefined;
  readonly onZone: (timeZone: string) => void;
}

export function ZoneField({ timeZone, error, onZone }: ZoneProps) {
  const names = useMemo(
    () => [...new Set([viewerZone, "UTC", ...Intl.supportedValuesOf("timeZone")])],
    [],
  );
  return (
    <div class="try-zone">
      <label>
        Time zone
        <input
          value={timeZone}
          list="try-zones"
          spellcheck={false}
          autocomplete="off"
          aria-invalid={error !== undefined}
          aria-describedby="try-zone-status"
          // The list has only what begins like the text, so the next key replaces the text.
          onFocus={(event) => event.currentTarget.select()}
          onInput={(event) => onZone(event.currentTarget.value)}
        />
      </label>
      <datalist id="try-zones">
        {names.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      <div id="try-zone-status" aria-live="polite">
        {error && <p class="bad">{sentence(error.message)}</p>}
        {error?.help && !error.allowed && <p class="quiet">{sentence(error.help)}</p>}
        {error?.allowed?.map((name) => (
          <button key={name} type="button" onClick={() => onZone(name)}>
            {name}
          </button>
        ))}
      </div>
    </div>
  );
}

function selectAll(input: HTMLInputElement | null): void {
  input?.focus();
  input?.select();
}

/** Copies the address with these parameters, or shows it where a page may not copy. */
export function CopyLink({ params }: { readonly params: URLSearchParams }) {
  const [copied, setCopied] = useState<{ link: string; isDone: boolean }>();
  const [page = ""] = location.href.split("#");
  const [route] = location.hash.split("?");
  const link = `${page}${route || "#"}?${params}`;
  const copy = async (): Promise<void> => {
    // Outside of HTTPS and localhost a page has no clipboard.
    const isDone = await navigator.clipboard?.writeText(link).then(
      () => true,
      () => false,
    );
    setCopied({ link, isDone: isDone === true });
  };
  const isNow = copied?.link === link;
  return (
    <div class="try-copy" aria-live="polite">
      <button type="button" onClick={copy}>
        {isNow && copied.isDone ? "Copied" : "Copy link"}
      </button>
      {isNow && !copied.isDone && <input readOnly value={link} aria-label="Link" ref={selectAll} />}
    </div>
  );
}
