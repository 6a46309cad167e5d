import { encodeUtf8, isNatural } from '@kimberlite/base';
import { type Cell, checkRow, validate } from '@kimberlite/kernel';
import { cellBytesMax, writeCell } from '../compact/cells.ts';
import { compactMarker } from '../compact/marker.ts';
import { SlabWriter } from '../slabs/slab-writer.ts';
import { kinds, optionNames, readCompactGet } from './read-compact-calls.ts';

// Released exports, with which tests and the simulator stand in for older clients. The SDK does not use them. Both
// return null for a call that is invalid or has no compact form.

const callBytesMax = 262_144;
const writer = /* @__PURE__ */ new SlabWriter();

type Names = readonly string[];

function encodeCall(
  kind: string,
  tenantId: number,
  lists: Names[],
  bits: number[],
  cells: unknown[],
): Uint8Array | null {
  const names = lists.flatMap((list) => [list.length, ...list.flatMap((name) => [name.length, ...encodeUtf8(name)])]);
  const rest = Uint8Array.from([(kinds as Names).indexOf(kind), ...names, ...bits]);
  const bytesMax = cells.reduce((sum: number, cell) => sum + cellBytesMax(cell), 11 + rest.length);
  if (bytesMax > callBytesMax || lists[1]?.length === 0) return null;
  writer.begin(bytesMax);
  writer.u8(compactMarker);
  writer.u16(1 + names.length);
  writer.i64(tenantId);
  writer.raw(rest);
  for (const cell of cells) writeCell(writer, cell as Cell);
  return writer.finish();
}

export function encodeCompactCommand(command: unknown): Uint8Array | null {
  const valid = validate(command);
  if (!valid.ok || !('table' in valid.value) || !(kinds as Names).includes(valid.value.type)) return null;
  const { type, tenantId, table, ...members } = valid.value;
  const { row = {}, key = row, set = {}, ...options } = members as Readonly<Record<string, object>>;
  const given = optionNames.filter((name) => name in options);
  if (given.length < Object.keys(options).length) return null;
  const bits = given.reduce((sum, name) => sum | (1 << optionNames.indexOf(name)), 0);
  const cells = [...given.map((name) => options[name]), ...Object.values(key), ...Object.values(set)];
  return encodeCall(type, tenantId, [[table], Object.keys(key), Object.keys(set)], [bits], cells);
}

export function encodeCompactGet(tenantId: number, table: string, key: object, select?: Names): Uint8Array | null {
  if (!isNatural(tenantId) || select?.length === 0 || !checkRow({ ...key }, '').ok) return null;
  const body = encodeCall('Get', tenantId, [[table], Object.keys(key), select ?? []], [], Object.values(key));
  return body && readCompactGet(body) && body;
}
