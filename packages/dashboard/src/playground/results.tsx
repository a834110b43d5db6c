import { type CronSchedule, type Instant, localTime, occurrencesBetween } from "@mesh/cron";
import { clock, DAY, day, fromNow, seconds, viewerZone, weekdayTime } from "../format/times.ts";
import {
  type ClockChange,
  hasFixedTime,
  nextTouches,
  type Reading,
  sayTouch,
  shown,
} from "./clock-changes.ts";
import type { Elsewhere } from "./dialects.ts";
import type { Choice } from "./fields.tsx";

// What an expression means: in times, when clocks change, and to other programs.

interface ResultProps {
  readonly cron: CronSchedule;
  readonly reading: Reading;
  readonly now: Instant;
}

const MOST = 10;
/** The calendar repeats itself after 400 years: what has not run by then never does. */
const AHEAD = 500 * 366 * DAY;

export function NextTimes({ cron, reading, now }: ResultProps) {
  const { timeZone } = reading;
  const window = { after: now, through: now + AHEAD };
  const next = occurrencesBetween(cron, window, { ...reading, limit: MOST });
  const time = cron.hasSeconds ? seconds : clock;
  const isAway = timeZone !== viewerZone;
  if (next.length === 0) {
    // Such as 02:30 on a Sunday that is 29 March, when the clock of Belgrade always skips it.
    return (
      <section>
        <h2>No next time</h2>
        <p class="card">
          {cron.years
            ? "No occurrence is left in its years."
            : `The clock of ${timeZone} never shows it.`}
        </p>
      </section>
    );
  }
  return (
    <section>
      <h2>{next.length === 1 ? "The next time" : `The next ${next.length} times`}</h2>
      <div class="card try-times numbers">
        <table>
          <thead class="quiet">
            <tr>
              <th scope="col">Day</th>
              <th scope="col">Time</th>
              <th scope="col">UTC</th>
              {isAway && <th scope="col">Your time</th>}
              <th scope="col">From now</th>
            </tr>
          </thead>
          <tbody>
            {next.map((at) => {
              const { offset, fold } = localTime(at, { timeZone });
              return (
                <tr key={at}>
                  <td>{shortDay(at, now, timeZone)}</td>
                  <td>
                    <b>{time(at, timeZone)}</b>
                    {fold === "second" && " again"}
                  </td>
                  <td class="quiet">{offset}</td>
                  {isAway && <td class="quiet">{weekdayTime(at, viewerZone, cron.hasSeconds)}</td>}
                  <td class="quiet">{fromNow(at, now).replace(/(\d\d d) .*/, "$1")}</td>
                </tr>
              );
            })}
          </tbody>
        </table>
      </div>
    </section>
  );
}

const shortDay = (at: Instant, now: Instant, timeZone: string): string =>
  day(at, now, timeZone).replace(/[a-z]{4,}/gi, (word) => word.slice(0, 3));

interface ClockProps extends ResultProps {
  readonly changes: readonly ClockChange[];
  readonly onDst: (dst: Reading["dst"]) => void;
}

export function WhenClocksChange({ cron, reading, now, changes, onDst }: ClockProps) {
  const { timeZone, dst } = reading;
  const touches = nextTouches(cron, reading, changes);
  const isQuartzLike = cron.dialect === "quartz" || cron.dialect === "eventbridge";
  const isFixed = cron.expressions.some((rule) => hasFixedTime(rule.cron));
  const time = cron.hasSeconds ? seconds : clock;
  const run = (at: Instant): string =>
    `${shortDay(at, at, timeZone)} ${time(at, timeZone)} ${localTime(at, { timeZone }).offset}`;
  return (
    <section>
      <h2>When the clock changes</h2>
      <div class="card try-clock">
        {touches.length === 0 && (
          <p class="quiet">
            {changes.length === 0
              ? `The clock of ${timeZone} does not change.`
              : "Nothing is skipped or repeated."}
          </p>
        )}
        {touches.map((touch) => (
          <div key={touch.at}>
            <p class="quiet">
              {day(touch.at, now, timeZone)}: the clock goes from {shown(touch.from)} to{" "}
              {shown(touch.to)}
            </p>
            <p>{sayTouch(touch, cron, reading)}</p>
            {touch.before !== undefined && touch.after !== undefined && (
              <p class="quiet numbers">
                {run(touch.before)}, then {run(touch.after)}
              </p>
            )}
          </div>
        ))}
        {isQuartzLike && isFixed && touches.length > 0 && (
          <p class="quiet">
            This is what a schedule in Mesh does. The original program leaves a skipped time out,
            and runs a repeated time once.
          </p>
        )}
        {isFixed && (touches.length > 0 || dst === "Literal") && (
          <label class="row">
            <input
              type="checkbox"
              checked={dst !== "Literal"}
              onChange={(event) => onDst(event.currentTarget.checked ? undefined : "Literal")}
            />
            Run such a time exactly once <code class="quiet">dst: "Once"</code>
          </label>
        )}
      </div>
    </section>
  );
}

const SIGNS = {
  Same: "=",
  "Nearly the same": "≈",
  Different: "≠",
  Accepted: "→",
  "Not accepted": "×",
  "No equivalent": "×",
} as const;

interface ElsewhereProps {
  readonly results: readonly Elsewhere[];
  readonly onTry: (choice: Choice) => void;
}

export function ElsewhereTable({ results, onTry }: ElsewhereProps) {
  return (
    <section class="try-wide">
      <h2>In other schedulers</h2>
      <div class="card try-elsewhere">
        <table>
          <tbody>
            {results.map(({ name, of, verdict, why, here = [], there, timeZone, dst }) => (
              <tr key={name}>
                <th scope="row">
                  {name} <span class="quiet">{of}</span>
                </th>
                <td class="try-verdict">
                  <span aria-hidden="true">{SIGNS[verdict]}</span> {verdict}
                </td>
                <td>
                  {why}
                  {here.length > 0 && (
                    <p class="row">
                      <span class="quiet">{here.length > 1 ? "Here, use both:" : "Here:"}</span>
                      {here.map((text) => (
                        <button
                          key={text}
                          type="button"
                          class="code"
                          onClick={() => onTry({ expression: text, timeZone, dst })}
                        >
                          {text}
                        </button>
                      ))}
                    </p>
                  )}
                  {there !== undefined && (
                    <p>
                      <span class="quiet">There:</span> <code>{there}</code>
                    </p>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}
