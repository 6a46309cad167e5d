import { isRecord } from '@kimberlite/language/values';
import type { LocalTime } from '@kimberlite/language';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { dayMs, secondMs, TimeZone } from './time-zone.ts';

// A query carries the offsets of its time zones, so that replicas agree on its result whatever zone rules they have.

const minuteMs = 60_000;
/**
 * Offsets are computed from the start of 1900 to the start of 2100. A time outside that range uses the offset at the
 * nearer end.
 */
const [fromMs, untilMs] = [-2_208_988_800_000, 4_102_444_800_000];
/**
 * The interval at which a zone's offset is sampled. Every offset in the IANA database lasts at least this long, so none
 * is missed.
 */
const stepMs = 6 * dayMs;
/** The most time zones in one call, because the first use of each blocks the process for some tens of milliseconds. */
export const zonesMax = 4;

/** The time zones that have been used, by name in lower case. The IANA database bounds their number. */
const known = new Map<string, LocalTime>();

const refusal = (problem: string): KimberliteError => new KimberliteError(invalidOption(`timeZone: ${problem}`));

function zoneNamed(name: string): TimeZone {
  try {
    // Refuse three-letter abbreviations other than UTC and GMT, because they are ambiguous: Intl takes BST for
    // Bangladesh.
    if (/^(utc|gmt)$|^[a-z][\w/+-]{3,63}$/i.test(name)) return new TimeZone(name);
  } catch {
    // Reported below.
  }
  throw refusal(`${JSON.stringify(name.slice(0, 64))} is unknown; use an IANA name such as "Europe/Berlin"`);
}

/**
 * Finds the clock change in the sampling step that ends at `toMs`. Before searching, it tries a whole number of weeks
 * after the previous year's change, which is usually right.
 */
function changeBefore(zone: TimeZone, toMs: number, yearBeforeMs: number): number {
  const guessMs = toMs - ((toMs - yearBeforeMs) % (7 * dayMs));
  const isInStep = guessMs > toMs - stepMs && guessMs <= toMs;
  if (isInStep && zone.offsetAt(guessMs - secondMs) !== zone.offsetAt(guessMs)) return guessMs;
  return zone.changeBetween(toMs - stepMs, toMs);
}

function offsetsOf(zone: TimeZone): LocalTime {
  const inMinutes = (ms: number): number => Math.round(ms / minuteMs) + 0;
  const offsetChanges: number[] = [];
  let offsetMs = zone.offsetAt(fromMs);
  const utcOffsetMinutes = inMinutes(offsetMs);
  for (let atMs = fromMs + stepMs; atMs < untilMs; atMs += stepMs) {
    if (zone.offsetAt(atMs) === offsetMs) continue;
    atMs = changeBefore(zone, atMs, (offsetChanges.at(-4) ?? 0) * minuteMs);
    offsetMs = zone.offsetAt(atMs);
    offsetChanges.push(inMinutes(atMs), inMinutes(offsetMs));
  }
  return { utcOffsetMinutes, offsetChanges };
}

/** Replaces the `timeZone` of a time group or an operation with its offsets. `used` collects the zones of one call. */
export function withOffsets(item: unknown, used: Set<string>): unknown {
  if (!isRecord(item) || item['timeZone'] === undefined) return item;
  const { timeZone, ...rest } = item;
  if (typeof timeZone !== 'string') throw refusal('is not text; use an IANA name such as "Europe/Berlin"');
  if ((rest['utcOffsetMinutes'] ?? rest['offsetChanges']) !== undefined)
    throw refusal('cannot be combined with utcOffsetMinutes or offsetChanges; give only one');
  const key = timeZone.toLowerCase();
  if (used.add(key).size > zonesMax) throw refusal(`a call can use up to ${zonesMax} zones; use several calls`);
  const offsets = known.get(key) ?? offsetsOf(zoneNamed(timeZone));
  known.set(key, offsets);
  return { ...rest, ...offsets };
}
