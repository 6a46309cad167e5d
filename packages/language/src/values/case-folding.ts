import { features, protocolVersion } from '@kimberlite/base';
import { foldedExpansions, foldedRanges } from './case-folding-table.ts';

/**
 * How `ignoreCase` maps text. `partial` is the folding of protocol versions 2 and 3, which the indexes, checks and
 * projections of that time keep. Both map each letter by itself, and the full folding of partially folded text is that
 * of the original.
 */
export type Folding = 'partial' | 'full';

export const foldingOf = (version: number = protocolVersion): Folding =>
  version >= features['full-folding'] ? 'full' : 'partial';

/**
 * The case folding that an index, check or projection was created with. It is stored only if the definition ignores
 * case, and only from protocol version 4.
 */
export interface StoredFolding {
  readonly folding?: 'full' | undefined;
}

/** Whether a definition has `ignoreCase: true` at any depth. */
const ignoresCase = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !ArrayBuffer.isView(value) &&
  (('ignoreCase' in value && value.ignoreCase === true) || Object.values(value).some(ignoresCase));

export const foldingToStore = (definition: unknown, version: number): StoredFolding['folding'] =>
  foldingOf(version) === 'full' && ignoresCase(definition) ? 'full' : undefined;

export const readFolding = (stored: Readonly<Record<string, unknown>>): StoredFolding['folding'] =>
  stored['folding'] === 'full' ? 'full' : undefined;

/** Parses a frozen table. */
export const hexRows = (text: string): number[][] =>
  text
    .trim()
    .split(/\s/)
    .map((row) => row.split(',').map((hex) => Number.parseInt(hex, 16)));

let table: ReadonlyMap<number, string> | undefined;

/** What each code point folds to, unless that is itself. */
export function foldingTable(): ReadonlyMap<number, string> {
  if (table !== undefined) return table;
  const built = new Map<number, string>();
  for (const [first = 0, last = 0, step = 1, to = 0] of hexRows(foldedRanges)) {
    for (let code = first; code <= last; code += step) built.set(code, String.fromCodePoint(to + code - first));
  }
  for (const [code = 0, ...to] of hexRows(foldedExpansions)) built.set(code, String.fromCodePoint(...to));
  table = built;
  return built;
}

function foldFully(text: string): string {
  const letters = foldingTable();
  let folded = '';
  let copied = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.codePointAt(at) as number;
    const to = code < 0x80 && (code > 0x5a || code < 0x41) ? undefined : letters.get(code);
    if (to === undefined) continue;
    folded += text.slice(copied, at) + to;
    copied = at + (code > 0xffff ? 2 : 1);
  }
  return folded + text.slice(copied);
}

/** Unicode's stability policy fixes the case pairs in these ranges, so every Node.js release lowers them alike. */
const stableLetters = /[A-Z\u00c0-\u0556\u1e00-\u1fff]+/g;
const beyondAscii = /[\u0080-\uffff]/;

/** Equal for texts that differ only in case. */
export function foldCase(text: string, folding: Folding): string {
  if (!beyondAscii.test(text)) return text.toLowerCase();
  if (folding === 'full') return foldFully(text);
  return text
    .replace(stableLetters, (letters) => letters.toLowerCase())
    .replaceAll('ς', 'σ')
    .replaceAll('ß', 'ss');
}
