import { wordBytesMax } from '@kimberlite/language';
import { foldCase, hexRows } from '@kimberlite/language/values';
import { kindRanges, plainRanges } from './word-tables.ts';

// Splits text into words, without case and accents. Index entries depend on every rule here, so a change needs a protocol version.

/** `unspaced` is a letter of a script without spaces between words. A `mark` is part of the letter before it. */
const kinds = { separator: 0, letter: 1, unspaced: 2, mark: 3, ignored: 4 } as const;

interface Tables {
  readonly kindOf: Uint8Array;
  readonly plainForms: ReadonlyMap<number, readonly number[]>;
}

let tables: Tables | undefined;

function buildTables(): Tables {
  const kindOf = new Uint8Array(0x110000);
  hexRows(kindRanges).forEach(([first, kind = 0], i, ranges) => kindOf.fill(kind, first, ranges[i + 1]?.[0]));
  const plainForms = new Map<number, readonly number[]>();
  for (const [first = 0, count = 0, ...form] of hexRows(plainRanges)) {
    for (let i = 0; i < count; i++)
      plainForms.set(
        first + i,
        form.map((code) => code + i),
      );
  }
  return { kindOf, plainForms };
}

/** Appends a code point. Korean letters join into syllables, as in Unicode's composed form. */
function append(codes: number[], code: number): void {
  const last = code >= 0x1161 && code <= 0x11c2 ? (codes.at(-1) ?? 0) : 0;
  if (code >= 0x1161 && code <= 0x1175 && last >= 0x1100 && last <= 0x1112) {
    codes[codes.length - 1] = 0xac00 + ((last - 0x1100) * 21 + code - 0x1161) * 28;
  } else if (code >= 0x11a8 && code <= 0x11c2 && last >= 0xac00 && last <= 0xd7a3 && (last - 0xac00) % 28 === 0) {
    codes[codes.length - 1] = last + code - 0x11a7;
  } else codes.push(code);
}

function plainCodes(text: string, { kindOf, plainForms }: Tables): readonly number[] {
  const codes: number[] = [];
  for (const letter of foldCase(text, 'full')) {
    const code = letter.codePointAt(0) as number;
    const form = code < 0x80 ? undefined : plainForms.get(code);
    if (form !== undefined) for (const each of form) append(codes, each);
    else if (kindOf[code] !== kinds.ignored) append(codes, code);
  }
  return codes;
}

const beyondAscii = /[\u0080-\uffff]/;
const asciiWords = /[a-z0-9]+/g;
/** The first byte of a UTF-8 character, by the number that follow it. */
const leadBits = [0, 0xc0, 0xe0, 0xf0];

const clip = (word: string): string => (word.length > wordBytesMax ? word.slice(0, wordBytesMax) : word);

/** Encodes code points as a word. `utf8Key` would allocate a buffer for each. */
function wordAt(codes: readonly number[], from: number, to: number): string {
  const bytes: number[] = [];
  for (let at = from; at < to && bytes.length < wordBytesMax; at++) {
    const code = codes[at] as number;
    const following = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    bytes.push((leadBits[following] as number) | (code >> (6 * following)));
    for (let i = following - 1; i >= 0; i--) bytes.push(0x80 | ((code >> (6 * i)) & 0x3f));
  }
  return clip(String.fromCharCode(...bytes));
}

/**
 * The words of a text in order, as UTF-8 byte strings. In a script without spaces, each pair of adjacent letters is a word. An
 * index has each such letter too, which a search needs only if it stands alone.
 */
export function wordsOf(text: string, use: 'index' | 'search'): readonly string[] {
  if (!beyondAscii.test(text)) return text.toLowerCase().match(asciiWords)?.map(clip) ?? [];
  tables ??= buildTables();
  const { kindOf } = tables;
  const codes = plainCodes(text, tables);
  const kindAt = (at: number): number | undefined => kindOf[codes[at] ?? 0];
  const words: string[] = [];
  let previous = '';
  for (let from = 0, to = 1; from < codes.length; from = to++) {
    const kind = kindAt(from);
    if (kind !== kinds.unspaced) previous = '';
    if (kind === kinds.separator) continue;
    while (kindAt(to) === kinds.mark || (kind !== kinds.unspaced && kindAt(to) === kinds.letter)) to++;
    const word = wordAt(codes, from, to);
    const isPaired = kind === kinds.unspaced && (previous !== '' || kindAt(to) === kinds.unspaced);
    if (previous !== '') words.push(clip(previous + word));
    if (use === 'index' || !isPaired) words.push(word);
    if (kind === kinds.unspaced) previous = word;
  }
  return words;
}
