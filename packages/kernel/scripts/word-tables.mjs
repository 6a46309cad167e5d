// Prints src/indexes/words/word-tables.ts from the Unicode data of this Node.js release. It needs a build.
import { foldCase } from '../../language/dist/values/case-folding.js';

const anyOf = (names) => names.map((name) => `\\p{sc=${name}}`).join('');
const unspacedScripts = 'Han Hiragana Katakana Bopomofo Hangul Yi Thai Lao Khmer Myanmar Tai_Le New_Tai_Lue Tai_Tham';
const unspaced = new RegExp(`[ー〆${anyOf([...unspacedScripts.split(' '), 'Tai_Viet', 'Javanese', 'Balinese'])}]`, 'u');
const accented = new RegExp(`[${anyOf(['Inherited', 'Cyrillic', 'Hebrew', 'Arabic', 'Syriac'])}]`, 'u');
/** Letters that people type without their stroke or ligature, although Unicode does not decompose them. */
const plainLetters = { ø: 'o', ł: 'l', đ: 'd', ð: 'd', ħ: 'h', ŧ: 't', ı: 'i', æ: 'ae', œ: 'oe', ŀ: 'l', ٱ: 'ا' };

function kindOf(letter) {
  // The zero-width space and the apostrophe that counts as a letter.
  if ('\u200b\u02bc'.includes(letter)) return 0;
  // The voicing marks of kana change the word. The Arabic tatweel only stretches it.
  if ('\u3099\u309a'.includes(letter)) return 3;
  if (/[\p{Default_Ignorable_Code_Point}\u0640]/u.test(letter)) return 4;
  if (/\p{M}/u.test(letter)) return accented.test(letter) ? 4 : 3;
  if (!/[\p{L}\p{N}\p{Radical}]/u.test(letter)) return 0;
  return unspaced.test(letter) ? 2 : 1;
}

function plainForm(letter) {
  if (kindOf(letter) === 4) return '';
  const next = plainLetters[letter] ?? foldCase(letter.normalize('NFKD'), 'full');
  return next === letter ? letter : [...next].map(plainForm).join('');
}

const kinds = [];
const ranges = [];
for (let code = 0; code <= 0x10ffff; code++) {
  const letter = String.fromCodePoint(code);
  const kind = kindOf(letter);
  if (kinds.at(-1)?.[1] !== kind) kinds.push([code, kind]);
  const isSyllable = code >= 0xac00 && code <= 0xd7a3;
  if (kind === 0 || kind === 4 || isSyllable || foldCase(letter, 'full') !== letter) continue;
  if (plainForm(letter) === letter) continue;
  const to = [...plainForm(letter)].map((each) => each.codePointAt(0));
  const last = ranges.at(-1);
  if (to.length === 1 && last?.length === 3 && last[0] + last[1] === code && last[2] + last[1] === to[0]) last[1] += 1;
  else ranges.push([code, 1, ...to]);
}

const lines = (rows) =>
  rows
    .map((row) => `${row.map((number) => number.toString(16)).join()} `)
    .join('')
    .replace(/(.{1,120}) /g, '$1\n');

process.stdout.write(`// Frozen: scripts/word-tables.mjs derived these from Unicode ${process.versions.unicode}. Index entries and outcomes depend on them, so newer tables
// need a protocol version. All numbers are hexadecimal.

/** The first code point of each range, and its kind (see words.ts). */
export const kindRanges: string = \`
${lines(kinds)}\`;

/** Ranges of letters that have a plainer form: the first, their number, and the code points of the first one's form. */
export const plainRanges: string = \`
${lines(ranges)}\`;
`);
