import { type Packed, tags } from '@kimberlite/language/packed';

/** The engine's own search repays the decoding of a longer text. */
const textBytesMax = 96;

const lower = (byte: number): number => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte);

/**
 * Whether the cell at `at` contains `part`, without decoding it. Null unless the cell is a short ASCII text.
 * With `ignoreCase`, `part` must already be folded.
 */
export function asciiContains({ bytes, data }: Packed, at: number, part: string, ignoreCase: boolean): boolean | null {
  if (bytes[at] !== tags.text) return null;
  const from = at + 5;
  const to = from + data.getInt32(at + 1);
  if (to - from > textBytesMax) return null;
  for (let i = from; i < to; i++) if ((bytes[i] as number) > 0x7f) return null;
  for (let start = from; start + part.length <= to; start++) {
    let same = 0;
    for (; same < part.length; same++) {
      const byte = bytes[start + same] as number;
      if ((ignoreCase ? lower(byte) : byte) !== part.charCodeAt(same)) break;
    }
    if (same === part.length) return true;
  }
  return false;
}
