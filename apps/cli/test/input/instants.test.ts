import { engineZones } from "@mesh/cron";
import { describe, expect, it } from "vitest";
import { parseFuture, parseInstant, parsePast, parseSeconds } from "../../src/input/instants.ts";
import {
  bothTexts,
  clockText,
  fromNow,
  localText,
  occurrenceText,
  utcText,
} from "../../src/output/times.ts";
import { noon } from "../support/mesh.ts";

const reader = { timeZone: "Europe/Belgrade", zones: engineZones() };
const asked = { option: "--at", now: noon, reader };

describe.each([parseInstant, parsePast, parseFuture])("%o", (parse) => {
  it.each([
    ["2027-03-04", "2027-03-03T23:00:00Z"],
    ["4 July 2027", "2027-07-03T22:00:00Z"],
    ["2027-03-04 02:30", "2027-03-04T01:30:00Z"],
    ["2027-03-04t02:30:00.000000-0500", "2027-03-04T07:30:00Z"],
    ["tomorrow", "2026-10-13T22:00:00Z"],
    ["in 1h30m", "2026-10-13T13:30:30Z"],
  ])("reads %s", (text, expected) => {
    expect(utcText(parse(text, asked))).toBe(expected);
  });

  it.each([
    ["2027-02-29", "date does not exist"],
    ["2027-04-31T00:00Z", "date does not exist"],
    ["2027-03-28 02:30", "skips that time"],
    ["2026-10-25 02:30", "repeats that time"],
    ["03/04/2027", "ambiguous"],
    ["25:00", "not a valid time"],
    ["", "not a valid time"],
  ])("refuses %j", (text, reason) => {
    expect(() => parse(text, asked)).toThrow(reason);
  });
});

it.each([
  [parsePast, noon - 200_000],
  [parseFuture, noon + 200_000],
])("%o reads every form that Mesh prints", (parse, at) => {
  const printed = [utcText, localText, bothTexts, clockText].map((print) => print(at, reader));
  for (const text of [...printed, fromNow(at, noon), "3m 20s"]) {
    expect(parse(text, asked), text).toBe(at);
  }
});

it("a day without a midnight starts at its clock change", () => {
  const chile = { ...asked, reader: { ...reader, timeZone: "America/Santiago" } };
  expect(utcText(parsePast("2024-09-08", chile))).toBe("2024-09-08T04:00:00Z");
});

it.each(["1h30m", "1h 30m", "1.5h", "90 minutes", "1h30m0s"])("%s is 5400 seconds", (text) => {
  expect(parseSeconds(text, asked)).toBe(5400);
});

it.each(["1h30", "1M", "-5m", "1.5s", "367d", "1,5h"])("%s is refused as a duration", (text) => {
  expect(() => parseSeconds(text, asked)).toThrow("not a valid duration");
});

it("an occurrence is written like any other local time", () => {
  for (const at of [1, 2, 3, 4, 5, 6, 7].map((days) => noon + days * 40 * 86_400_000)) {
    expect(occurrenceText(at, reader)).toBe(localText(at, reader));
  }
});
