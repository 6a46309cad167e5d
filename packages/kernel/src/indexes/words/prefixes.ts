import { afterPrefix, utf8Key } from '@kimberlite/language/packed';

// A Korean keyboard builds a syllable from an initial consonant, a vowel and perhaps a final consonant, and shows each
// stage as another character. A final can also move on to start the next syllable: 서울 passes through ㅅ, 서, 성 and 서우.

/** The words that a typed word may still become. */
export interface Prefix {
  readonly typed: string;
  /** The ranges of matching words, each from `low` up to but not including `high`. */
  readonly ranges: readonly { readonly low: string; readonly high: string }[];
}

type WordRange = Prefix['ranges'][number];

// Unicode orders the syllables by initial, then by vowel, then by final. Final 0 is none.
const firstInitial = 0x1100;
const firstSyllable = 0xac00;
const initials = 19;
const vowels = 21;
const finals = 28;
const letterBytes = 3;

/**
 * For a Korean vowel or final consonant, by its index, how many compound letters begin with it. For example, ㅗ begins
 * ㅘ, ㅙ and ㅚ. The compounds follow it directly in Unicode order.
 */
const compoundVowels: Readonly<Record<number, number>> = { 8: 3, 13: 3, 18: 1 };
const compoundFinals: Readonly<Record<number, number>> = { 1: 2, 4: 2, 8: 7, 17: 1 };
/**
 * When a vowel is typed after a final consonant, all or part of that consonant moves to a new syllable. Indexed by the
 * final, these tables give the final that stays behind and the new syllable's initial.
 */
const keptFinals = [0, 0, 0, 1, 0, 4, 4, 0, 0, 8, 8, 8, 8, 8, 8, 8, 0, 0, 17, 0, 0, 0, 0, 0, 0, 0, 0, 0];
const movedInitials = [0, 0, 1, 9, 2, 12, 18, 3, 5, 0, 6, 7, 9, 16, 17, 18, 6, 7, 9, 9, 10, 11, 12, 14, 15, 16, 17, 18];

const syllableKey = (syllable: number): string => utf8Key(String.fromCharCode(firstSyllable + syllable));

const syllables = (head: string, first: number, count: number): WordRange => ({
  low: head + syllableKey(first),
  high: head + syllableKey(first + count),
});

const withInitial = (head: string, initial: number): WordRange =>
  syllables(head, initial * vowels * finals, vowels * finals);

/** The last code point of a UTF-8 byte string if it has three bytes, or else 0. */
function lastCode(word: string): number {
  const byte = (i: number): number => word.charCodeAt(word.length - letterBytes + i);
  return byte(0) >> 4 === 0xe ? ((byte(0) & 0xf) << 12) | ((byte(1) & 0x3f) << 6) | (byte(2) & 0x3f) : 0;
}

/** The words that start with this one. UTF-8 has no byte 255, so the range has an end. */
export const plainPrefix = (typed: string): Prefix => ({
  typed,
  ranges: [{ low: typed, high: afterPrefix(typed) as string }],
});

/**
 * The prefixes to search for a partly typed word. A row matches if, for every returned prefix, it has a word in one of
 * that prefix's ranges.
 */
export function prefixesOf(typed: string): readonly Prefix[] {
  const head = typed.slice(0, -letterBytes);
  const initial = lastCode(typed) - firstInitial;
  if (initial >= 0 && initial < initials)
    return [{ typed, ranges: [...plainPrefix(typed).ranges, withInitial(head, initial)] }];
  const syllable = lastCode(typed) - firstSyllable;
  if (syllable < 0 || syllable >= initials * vowels * finals) return [plainPrefix(typed)];
  const final = syllable % finals;
  if (final === 0) {
    const count = finals * (1 + (compoundVowels[(syllable / finals) % vowels] ?? 0));
    return [{ typed, ranges: [syllables(head, syllable, count)] }];
  }
  const staying = syllables(head, syllable, 1 + (compoundFinals[final] ?? 0));
  const shortened = syllable - final + (keptFinals[final] as number);
  // Korean text is indexed as pairs of adjacent syllables. If the final consonant turns out to start the next syllable,
  // a matching row must have two pairs: the shortened syllable with the next one, and the previous syllable, if any,
  // with the shortened one.
  const pairs = [withInitial(syllableKey(shortened), movedInitials[final] as number)];
  if (head !== '') pairs.push(syllables(head, shortened, 1));
  return pairs.map((pair) => ({ typed, ranges: [staying, pair] }));
}

export const continues = ({ ranges }: Prefix, word: string): boolean =>
  ranges.some(({ low, high }) => word >= low && word < high);
