import { bulkWork, type StoredRow } from '@kimberlite/language';
import { cellAt, type Layout } from '../../rows/columns.ts';
import { countWords } from './words.ts';

// A text index has one entry for each different word of each row. All of it is in the key:
//   word · byte 0 · row key · u16 weight
// A row's score is the sum of the weights of the sought words. It depends on no other row, so a write moves no other
// row across a cursor, and a live search depends only on the rows of its `where`.

export const wordEnd = '\u0000';
export const weightBytes = 2;
/**
 * The weight that a word gains when its share doubles. A share measures how prominent the word is in a row (see
 * `sharesOf`).
 */
export const weightPerDoubling = 256;

/** The indexed texts of a row. Null, and a row that does not exist, count as empty. */
export const textsOf = (table: Layout, places: readonly number[], row: StoredRow | null): readonly string[] =>
  places.map((place) => (row === null ? '' : ((cellAt(table, row, place) as string | null) ?? '')));

/**
 * Rounds a text's word count down to four significant bits, so that a small edit of a long text mostly leaves the
 * weights of its other words alone.
 */
function roundedLength(words: number): number {
  const shift = Math.max(0, 28 - Math.clz32(words));
  return (words >> shift) << shift;
}

/**
 * `weightPerDoubling` times a logarithm that is linear between powers of two. `Math.log` may differ between engines.
 */
export function logarithm(natural: number): number {
  const zeros = Math.clz32(natural);
  return (31 - zeros) * weightPerDoubling + ((natural << (zeros + 1)) >>> 24);
}

const shareScale = 0x100000;

/** The weight of a word with this share of a row. It is logarithmic, so one more use of a frequent word adds little. */
export const weightOf = (share: number): number => logarithm(Math.floor(share * shareScale));

/** The least share with this weight. */
export const shareOf = (weight: number): number =>
  ((1 + (weight & 255) / weightPerDoubling) * (1 << (weight >> 8))) / shareScale;

type Shares = ReadonlyMap<string, number>;

const noShares: Shares = /* @__PURE__ */ new Map();

/**
 * Computes each word's share, which measures how prominent it is in a row. Within a column, the share rises with the
 * word's count, less for each repeat, and falls with the text's length. A word's shares in all columns are summed.
 */
export function sharesOf(texts: readonly string[]): Shares {
  let shares = noShares;
  for (const text of texts) {
    if (text === '') continue;
    const own = countWords(text);
    let words = 0;
    for (const count of own.values()) words += count;
    const damping = Math.sqrt(roundedLength(words));
    own.forEach((count, word) => own.set(word, count / (count + damping)));
    shares.forEach((share, word) => own.set(word, share + (own.get(word) ?? 0)));
    shares = own;
  }
  return shares;
}

/** The index entries for the words in `shares`, omitting each word that has the same weight in `others`. */
function entriesOf(key: string, shares: Shares, others: Shares): readonly string[] {
  const entries: string[] = [];
  const middle = wordEnd + key;
  shares.forEach((share, word) => {
    const [weight, other] = [weightOf(share), others.get(word)];
    // `join` gives a flat string, which is faster to compare.
    if (other === undefined || weightOf(other) !== weight)
      entries.push([word, middle, String.fromCharCode(weight >> 8, weight & 255)].join(''));
  });
  return entries;
}

export const wordEntries = (texts: readonly string[], key: string): readonly string[] =>
  entriesOf(key, sharesOf(texts), noShares);

export const lengthOf = (texts: readonly string[]): number => texts.reduce((sum, { length }) => sum + length, 0);

export interface EntryDifference {
  readonly removed: readonly string[];
  readonly added: readonly string[];
  /** The work of finding and writing them, in the units of `bulkWorkMax`. */
  readonly work: number;
}

/** The entries to remove and add when a row's indexed texts change from `from` to `to`. Null if the texts are equal. */
export function entryDifference(key: string, from: readonly string[], to: readonly string[]): EntryDifference | null {
  if (from.every((text, i) => text === to[i])) return null;
  const [before, after] = [sharesOf(from), sharesOf(to)];
  const [removed, added] = [entriesOf(key, before, after), entriesOf(key, after, before)];
  const splitWork = Math.ceil((lengthOf(from) + lengthOf(to)) * bulkWork.decodedByte);
  const entryWork = bulkWork.derived + Math.floor(key.length * bulkWork.byte);
  return { removed, added, work: splitWork + (removed.length + added.length) * entryWork };
}
