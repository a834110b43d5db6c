import { argumentRangeError, argumentTypeError } from "@mesh/input";
import { DAY_MINUTES, PERIOD_MINUTES, PERIOD_START } from "../model/calendar.ts";
import { ENGINE } from "./engine.ts";
import { refuseMisnamedZone } from "./misnamed.ts";
import { isRefused, zoneError } from "./names.ts";
import type { ZoneSource } from "./source.ts";

/**
 * A time zone of a source, with the offsets that have been read so far and the current segment.
 * A segment is a time with a single offset: the whole UTC minutes from `from` up to but not
 * including `until`, both in minutes since the epoch.
 */
export interface Zone {
  readonly name: string;
  readonly source: ZoneSource;
  readonly blocks: Map<number, Block>;
  from: number;
  until: number;
  /** Minutes to add to a whole UTC minute to get its wall-clock minute, rounded down. */
  offset: number;
}

/** The offsets in one block of time, oldest first, and from when each is used. All in seconds. */
interface Block {
  readonly starts: readonly number[];
  /** The same starts, rounded up to whole minutes, and then the end of the block. */
  readonly edges: readonly number[];
  readonly offsets: readonly number[];
}

// Offsets are read when they are first needed, in blocks of 2^20 minutes (about two years). From
// 2100 on all rules repeat every 400 years, so a minute after 2500 is looked up 400 years earlier
// or a multiple of that. Before 1799 no zone has a change. So a zone has at most 354 blocks.
const BLOCK_BITS = 20;
const BLOCK_MINUTES = 1 << BLOCK_BITS;
const FIRST_MINUTE = -86 * BLOCK_MINUTES;

/** The size at which a source's cache of zones, keyed by each spelling used, is emptied. */
const MAX_ZONES = 1024;
const zonesBySource = new WeakMap<ZoneSource, Map<string, Zone>>();
let lastSource: ZoneSource | undefined;
let lastName: string | undefined;
let lastZone: Zone | undefined;

/** The options of a function that concern time zones. */
interface ZoneOptions {
  readonly timeZone?: string | null | undefined;
  readonly zones?: ZoneSource | undefined;
}

/**
 * The zone that the options ask for, by default UTC. Throws a `TimeZoneError` for an unknown name.
 * Throws a `TypeError` if the option has another name, such as `timezone`: ignoring it would
 * silently give the times in UTC.
 */
export function zoneIn(options: ZoneOptions | undefined): Zone {
  if (options === undefined) return zoneOf("UTC", ENGINE);
  if (typeof options !== "object" || options === null) {
    throw argumentTypeError("options must be an object: { timeZone }");
  }
  if ("timezone" in options || "tz" in options) {
    throw argumentTypeError(
      `write timeZone, not ${"tz" in options ? "tz" : "timezone"}, in the options`,
    );
  }
  if (options.timeZone === undefined) refuseMisnamedZone(options, "timeZone", "options");
  return zoneOf(options.timeZone ?? "UTC", options.zones ?? ENGINE);
}

/**
 * Sets the zone's `from`, `until` and `offset` to the period of constant offset around `minute`.
 */
export function seek(zone: Zone, minute: number): void {
  if (minute < zone.from || minute >= zone.until) locate(zone, minute);
}

/** Local time minus UTC in seconds, at an instant in milliseconds since the epoch. */
export function offsetSecondsAt(zone: Zone, instant: number): number {
  if (zone.until === Number.POSITIVE_INFINITY) return 0;
  const minute = Math.floor(instant / 60_000);
  const shift = periodShift(minute);
  const within = Math.max(minute - shift, FIRST_MINUTE);
  const { starts, offsets } = blockOf(zone, within >> BLOCK_BITS);
  const second = Math.floor(instant / 1000) - shift * 60;
  let at = starts.length - 1;
  while (at > 0 && (starts[at] as number) > second) at--;
  return offsets[at] as number;
}

/**
 * The whole UTC minutes at which the clock shows `local`, oldest first. There is exactly one,
 * except where clocks are changed: none in a gap, two where a time is repeated.
 */
export function showings(zone: Zone, local: number): readonly number[] {
  const shown: number[] = [];
  for (let minute = local - DAY_MINUTES; minute <= local + DAY_MINUTES; minute = zone.until) {
    seek(zone, minute);
    const showing = local - zone.offset;
    if (showing >= Math.max(minute, zone.from) && showing < zone.until) shown.push(showing);
  }
  return shown;
}

function zoneOf(name: string, source: ZoneSource): Zone {
  if (name === lastName && source === lastSource) return lastZone as Zone;
  let zones = zonesBySource.get(source);
  if (zones === undefined) {
    zones = new Map();
    zonesBySource.set(source, zones);
  }
  let zone = zones.get(name);
  if (zone === undefined) {
    zone = findZone(name, source, zones);
    if (zones.size >= MAX_ZONES) zones.clear();
    zones.set(name, zone).set(zone.name, zone);
  }
  lastSource = source;
  lastName = name;
  lastZone = zone;
  return zone;
}

function findZone(name: string, source: ZoneSource, zones: Map<string, Zone>): Zone {
  if (typeof name !== "string") throw argumentTypeError("timeZone must be a string");
  const isUtc = /^utc$/i.test(name);
  const found = isUtc ? "UTC" : isRefused(name) ? undefined : source.findZone(name);
  if (found === undefined) throw zoneError(name, source);
  const known = zones.get(found);
  if (known) return known;
  // `UTC` needs no data: one segment without end.
  const endless = isUtc ? Number.POSITIVE_INFINITY : 0;
  return { name: found, source, blocks: new Map(), from: -endless, until: endless, offset: 0 };
}

/**
 * How many minutes to subtract from `minute` before its offset is looked up. From 2500 on, this is
 * a multiple of 400 years, because the rules repeat with the calendar; before that it is 0.
 */
function periodShift(minute: number): number {
  if (minute < PERIOD_START + PERIOD_MINUTES) return 0;
  return Math.floor((minute - PERIOD_START) / PERIOD_MINUTES) * PERIOD_MINUTES;
}

function locate(zone: Zone, minute: number): void {
  const shift = periodShift(minute);
  const within = Math.max(minute - shift, FIRST_MINUTE);
  const { edges, offsets } = blockOf(zone, within >> BLOCK_BITS);
  let at = 0;
  while ((edges[at + 1] as number) <= within) at++;
  zone.from = minute < FIRST_MINUTE ? Number.NEGATIVE_INFINITY : (edges[at] as number) + shift;
  zone.until = (edges[at + 1] as number) + shift;
  zone.offset = Math.floor((offsets[at] as number) / 60);
}

function blockOf(zone: Zone, index: number): Block {
  let block = zone.blocks.get(index);
  if (block === undefined) {
    block = readBlock(zone, index);
    zone.blocks.set(index, block);
  }
  return block;
}

function readBlock(zone: Zone, index: number): Block {
  const from = index * BLOCK_MINUTES * 60_000;
  const through = from + BLOCK_MINUTES * 60_000 - 1;
  const changes = zone.source.zoneOffsets(zone.name, { from, through });
  // With offsets in the wrong order, a search could give a wrong result or never end.
  let before = from - 1;
  const isValid = changes.every(({ at, offsetSeconds }) => {
    const follows = before < from ? at === from : at > before && at <= through;
    before = at;
    return follows && Number.isInteger(offsetSeconds) && Math.abs(offsetSeconds) < 86_400;
  });
  if (changes.length === 0 || !isValid) {
    throw argumentRangeError(`zones gives no valid offset for ${zone.name}`);
  }
  const offsets = changes.map((change) => change.offsetSeconds);
  const starts = changes.map((change) => change.at / 1000);
  const edges = [...starts.map((start) => Math.ceil(start / 60) | 0), (index + 1) << BLOCK_BITS];
  return { starts, edges, offsets };
}
