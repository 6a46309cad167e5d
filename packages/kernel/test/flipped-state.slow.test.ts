import fc from 'fast-check';
import { expect, test } from 'vitest';
import { applyBatch, decode, encode, initialState, type KernelState, type LoggedCommand } from '../src/index.ts';
import { commands, committed } from './arbitrary.ts';

// Corrupted memory may reach a checkpoint before it is detected. A replica that restarts from it has a wrong state,
// which its peers report. It must not crash on a command, because it would do so again after every restart.

const after = (list: readonly LoggedCommand[], from: KernelState): KernelState =>
  applyBatch(from, committed(from, list)).state;

type Holder = Record<string, unknown>;
interface Place {
  readonly holder: Holder;
  readonly key: string;
}

/** Every number, string and boolean reachable from a state, by path. One row stands for all rows with that path. */
function placesOf(state: KernelState): Map<string, Place[]> {
  const places = new Map<string, Place[]>();
  const seen = new Set<object>();
  const waiting: { readonly at: object; readonly way: string }[] = [{ at: state, way: '' }];
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { at, way } = next;
    if (seen.has(at) || ArrayBuffer.isView(at)) continue;
    seen.add(at);
    for (const [key, value] of Object.entries(at)) {
      const on = `${way}.${Array.isArray(at) ? '' : key}`;
      if (typeof value === 'object' && value !== null) waiting.push({ at: value, way: on });
      else if (typeof value !== 'function' && value !== null && value !== undefined) {
        const known = places.get(on);
        if (known === undefined) places.set(on, [{ holder: at as Holder, key }]);
        else known.push({ holder: at as Holder, key });
      }
    }
  }
  return places;
}

function flipped(value: unknown, bit: number): unknown {
  if (typeof value === 'boolean') return !value;
  if (typeof value === 'bigint') return value ^ (1n << BigInt(bit));
  if (typeof value === 'number')
    return Number.isInteger(value) ? value + (value & (1 << bit) ? -1 : 1) * 2 ** bit : -value;
  const text = String(value);
  const at = bit % Math.max(1, text.length);
  return text.slice(0, at) + String.fromCharCode((text.charCodeAt(at) || 0) ^ (1 << bit)) + text.slice(at + 1);
}

test('commands apply without throwing to any readable checkpoint of a corrupted state', () => {
  const flips = fc.array(fc.tuple(fc.nat(), fc.nat(), fc.nat({ max: 7 })), { minLength: 20, maxLength: 20 });
  let applied = 0;
  fc.assert(
    fc.property(commands(60), flips, commands(60), (list, each, later) => {
      const sound = encode(after(list, initialState()));
      for (const [way, which, bit] of each) {
        const state = decode(sound);
        if (!state.ok) throw new Error(state.error);
        const ways = [...placesOf(state.value).values()];
        const places = ways[way % ways.length] ?? [];
        const place = places[which % places.length];
        if (place === undefined) continue;
        place.holder[place.key] = flipped(place.holder[place.key], bit);
        const read = readBack(state.value);
        if (read === null) continue;
        after(later, read);
        applied += 1;
      }
    }),
    { numRuns: 40 },
  );
  expect(applied).toBeGreaterThan(200);
});

/** Null if the state cannot be encoded or decoded. */
function readBack(state: KernelState): KernelState | null {
  let written: readonly Uint8Array[];
  try {
    written = encode(state);
  } catch {
    return null;
  }
  const read = decode(written);
  return read.ok ? read.value : null;
}
