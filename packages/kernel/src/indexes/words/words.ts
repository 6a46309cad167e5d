import { wordBytesMax } from '@kimberlite/language';
import { utf8Key } from '@kimberlite/language/packed';
import { foldingTable, hexRows } from '@kimberlite/language/values';
import { kindRanges, plainRanges } from './word-tables.ts';

// Splits text into words, without case and accents. Index entries depend on every rule here, so a change needs a
// protocol version.

/** `unspaced` is a letter of a script without spaces between words. A `mark` is part of the letter before it. */
const kinds = { separator: 0, letter: 1, unspaced: 2, mark: 3, ignored: 4, phrase: 5 } as const;

/**
 * The ligature U+FDFA expands to four words, over twice as long as any other expansion. Its two middle words cannot
 * join neighbouring letters, so the ligature serves as their placeholder until strings are created.
 */
const phrase = 0xfdfa;

interface Tables {
  readonly kindOf: Uint8Array;
  /** For each code point, its index in `forms`, or 0 if it stands for itself. */
  readonly formOf: Uint16Array;
  /** For each code point, the ones that replace it when case and accents are removed. */
  readonly forms: readonly (readonly number[])[];
  readonly phraseWords: readonly string[];
}

let tables: Tables | undefined;

function buildTables(): Tables {
  const kindOf = new Uint8Array(0x110000);
  const formOf = new Uint16Array(0x110000);
  const forms: (readonly number[])[] = [[], []];
  hexRows(kindRanges).forEach(([first, kind = 0], i, ranges) => {
    kindOf.fill(kind, first, ranges[i + 1]?.[0]);
    if (kind === kinds.ignored) formOf.fill(1, first, ranges[i + 1]?.[0]);
  });
  for (const [first = 0, count = 0, ...form] of hexRows(plainRanges)) {
    for (let i = 0; i < count; i++) formOf[first + i] = forms.push(form.map((code) => code + i)) - 1;
  }
  const plainForm = (letter: string): readonly number[] => {
    const code = letter.codePointAt(0) as number;
    return formOf[code] === 0 ? [code] : (forms[formOf[code] as number] as readonly number[]);
  };
  const folded = Array.from(foldingTable(), ([code, letters]) => [code, [...letters].flatMap(plainForm)] as const);
  for (const [code, form] of folded) formOf[code] = forms.push(form) - 1;
  const long = plainForm(String.fromCodePoint(phrase));
  const [from, to] = [long.indexOf(0x20), long.lastIndexOf(0x20)];
  formOf[phrase] = forms.push([...long.slice(0, from), phrase, ...long.slice(to + 1)]) - 1;
  kindOf[phrase] = kinds.phrase;
  return { kindOf, formOf, forms, phraseWords: utf8Key(String.fromCodePoint(...long.slice(from + 1, to))).split(' ') };
}

/** The code points of the text being split, with case and accents removed, followed by a separator. */
let codes = new Int32Array(1_024);
/** If `codes` has grown beyond this length, it shrinks back before the next text. */
const keptCodesMax = 262_144;
/** The most code points that can replace a single one. */
const formLengthMax = 8;

/**
 * Appends a code point, and returns the new length. Korean letters join into syllables, as in Unicode's composed form.
 */
function append(into: Int32Array, length: number, code: number): number {
  const last = code >= 0x1161 && code <= 0x11c2 && length > 0 ? (into[length - 1] as number) : 0;
  if (last >= 0x1100 && last <= 0x1112 && code <= 0x1175) {
    into[length - 1] = 0xac00 + ((last - 0x1100) * 21 + code - 0x1161) * 28;
  } else if (last >= 0xac00 && last <= 0xd7a3 && code >= 0x11a8 && (last - 0xac00) % 28 === 0) {
    into[length - 1] = last + code - 0x11a7;
  } else {
    into[length] = code;
    return length + 1;
  }
  return length;
}

/** Fills `codes`, and returns their number. */
function readCodes(text: string): number {
  const { formOf, forms } = (tables ??= buildTables());
  if (codes.length > keptCodesMax) codes = new Int32Array(keptCodesMax);
  let into = codes;
  let length = 0;
  for (let at = 0; at < text.length; at++) {
    if (length + formLengthMax >= into.length) {
      into = new Int32Array(2 * into.length);
      into.set(codes);
      codes = into;
    }
    const code = text.codePointAt(at) as number;
    if (code > 0xffff) at++;
    const index = formOf[code] as number;
    if (index === 0) length = append(into, length, code);
    else {
      const form = forms[index] as readonly number[];
      for (let i = 0; i < form.length; i++) length = append(into, length, form[i] as number);
    }
  }
  into[length] = 0;
  return length;
}

/**
 * Visits the words in `codes` in order. In a script without spaces, each pair of adjacent letters is a word. For an
 * index, each single letter of such a script is also a word. For a search, it is one only if it is in no pair.
 */
function visitWords(length: number, use: 'index' | 'search', visit: (from: number, to: number) => void): void {
  const { kindOf } = tables as Tables;
  const plain = codes;
  let previous = -1;
  for (let from = 0, to = 1; from < length; from = to++) {
    const kind = kindOf[plain[from] as number];
    const isUnspaced = kind === kinds.unspaced;
    if (!isUnspaced) previous = -1;
    if (kind === kinds.separator) continue;
    let next = kind === kinds.phrase ? kinds.separator : kindOf[plain[to] as number];
    while (next === kinds.mark || (next === kinds.letter && !isUnspaced)) next = kindOf[plain[++to] as number];
    const isPaired = isUnspaced && (previous >= 0 || next === kinds.unspaced);
    if (previous >= 0) visit(previous, to);
    if (use === 'index' || !isPaired) visit(from, to);
    if (isUnspaced) previous = from;
  }
}

/** The first byte of a UTF-8 character, by the number that follow it. */
const leadBits = [0, 0xc0, 0xe0, 0xf0];

const clip = (word: string): string => (word.length > wordBytesMax ? word.slice(0, wordBytesMax) : word);

/** Encodes code points as a word. `utf8Key` would allocate a buffer for each. */
function wordAt(from: number, to: number): string {
  const bytes: number[] = [];
  for (let at = from; at < to && bytes.length < wordBytesMax; at++) {
    const code = codes[at] as number;
    const following = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    bytes.push((leadBits[following] as number) | (code >> (6 * following)));
    for (let i = following - 1; i >= 0; i--) bytes.push(0x80 | ((code >> (6 * i)) & 0x3f));
  }
  return clip(String.fromCharCode(...bytes));
}

const wordsAt = (from: number, to: number): readonly string[] =>
  codes[from] === phrase ? (tables as Tables).phraseWords : [wordAt(from, to)];

/** The words of a text in order, as UTF-8 byte strings. */
export function wordsOf(text: string, use: 'index' | 'search'): readonly string[] {
  const words: string[] = [];
  visitWords(readCodes(text), use, (from, to) => words.push(...wordsAt(from, to)));
  return words;
}

/** Three numbers for each word that `countWords` has met: its start and end in `codes`, and its count. */
const met: number[] = [];
/**
 * A hash table of words: each slot has the offset in `met` after the latest word with that hash. A collision only costs
 * time.
 */
const slots = new Int32Array(16_384);
/** The hash multiplier. It changes with each text, so that collisions cannot be crafted. It affects no result. */
let multiplier = 0x9e3779b1 | 0;

function meet(from: number, to: number): void {
  const plain = codes;
  let hash = 0;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ (hash >>> 15) ^ (plain[at] as number), multiplier);
  const slot = hash >>> 18;
  const end = slots[slot] as number;
  if (end > 0 && end <= met.length && (met[end - 2] as number) - (met[end - 3] as number) === to - from) {
    let at = from;
    let other = met[end - 3] as number;
    while (at < to && plain[at] === plain[other++]) at++;
    if (at === to) return void (met[end - 1] = (met[end - 1] as number) + 1);
  }
  slots[slot] = met.push(from, to, 1);
}

/**
 * Counts each word of a text for an index, in the order of first use. A repeated word must be cheap, so it creates no
 * string: work is charged only per character and per distinct word, yet one character can expand to three words.
 */
export function countWords(text: string): Map<string, number> {
  met.length = 0;
  multiplier = Math.imul(multiplier, 0x2c9277b5);
  visitWords(readCodes(text), 'index', meet);
  const counts = new Map<string, number>();
  for (let i = 0; i < met.length; i += 3) {
    for (const word of wordsAt(met[i] as number, met[i + 1] as number))
      counts.set(word, (counts.get(word) ?? 0) + (met[i + 2] as number));
  }
  return counts;
}
