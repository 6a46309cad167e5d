import { isRecord } from './canonical-json.ts';

// Converts input that is not yet validated. A value of another kind passes through unchanged.

/** Returned to {@link mapRecord} to remove a member. */
export const omitted = Symbol();

const { hasOwnProperty } = Object.prototype;

/** Returns the same object if no member changes. */
export function mapRecord(record: unknown, convert: (member: unknown, name: string) => unknown): unknown {
  if (!isRecord(record)) return record;
  let copy: Record<string, unknown> | undefined;
  // Unlike `Object.keys`, this loop needs neither a list nor a lookup for each member.
  for (const name in record) {
    if (!hasOwnProperty.call(record, name)) continue;
    const member = record[name];
    const converted = convert(member, name);
    if (Object.is(converted, member)) continue;
    copy ??= { ...record };
    if (converted === omitted) delete copy[name];
    else copy[name] = converted;
  }
  return copy ?? record;
}

export const mapList = (list: unknown, convert: (item: unknown) => unknown): unknown =>
  Array.isArray(list) ? list.map((item) => convert(item)) : list;
