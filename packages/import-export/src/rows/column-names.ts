import { nameLengthMax, validate } from '@kimberlite/kernel';
import { UsageFailure } from '@kimberlite/tooling';
import { quoted } from '../files/field.ts';

/** Whether the cluster accepts this name for a table or column. */
export const isName = (name: string): boolean => validate({ type: 'DropTable', tenantId: 1, table: name }).ok;

/**
 * ASCII spellings for column names, where removing an accent is not enough: letters that Unicode does not decompose,
 * German umlauts, and `%`.
 */
const spellings: Readonly<Record<string, string>> = {
  ...{ ä: 'ae', ö: 'oe', ü: 'ue', Ä: 'Ae', Ö: 'Oe', Ü: 'Ue', ß: 'ss', æ: 'ae', Æ: 'Ae', œ: 'oe', Œ: 'Oe' },
  ...{ ø: 'o', Ø: 'O', ł: 'l', Ł: 'L', đ: 'd', Đ: 'D', ð: 'd', þ: 'th', ı: 'i', '%': '_percent' },
};

const withoutAccents = (text: string): string => text.normalize('NFKD').replaceAll(/\p{M}/gu, '');

/** Turns a header into a column name: `US Gross` becomes `US_Gross`, and `Größe` becomes `Groesse`. */
export function columnNameOf(header: string, place: number): string {
  if (isName(header)) return header;
  const spelled = header.normalize('NFC').replaceAll(/./gsu, (letter) => spellings[letter] ?? letter);
  const name = withoutAccents(spelled)
    .replaceAll(/[^A-Za-z0-9]+/g, '_')
    .replaceAll(/^_|_$/g, '')
    .slice(0, nameLengthMax - 1);
  if (name === '') return `column_${place + 1}`;
  return isName(name) ? name : `_${name}`;
}

/** What remains of a name when case, accents, spaces and punctuation are ignored. */
const folded = (name: string): string =>
  withoutAccents(name)
    .toLowerCase()
    .replaceAll('ß', 'ss')
    .replaceAll(/[^\p{L}\p{N}]/gu, '');

/** Whether a name that a user or a table gives refers to this header. */
export const refersTo = (name: string, header: string, place: number): boolean =>
  folded(name) === folded(columnNameOf(header, place)) || (folded(name) !== '' && folded(name) === folded(header));

/**
 * Whether a flag's value names the header at `place`. If the value equals some header exactly, it names only that one.
 * Otherwise case, accents and punctuation are ignored.
 */
export function selects(given: string, headers: readonly string[], place: number): boolean {
  const header = headers[place] ?? '';
  return headers.includes(given) ? given === header : refersTo(given, header, place);
}

const wordsOf = (header: string): string => header.replaceAll(/(?<=[a-z])(?=[A-Z])|[^A-Za-z]+/g, ' ');

/** Whether a header ends in a word for an amount of money, apart from a currency. */
export const namesAmount = (header: string): boolean =>
  /(price|cost|amount|total|balance|salary|revenue|\bfee|preis|betrag|prix|precio)( (in )?[a-z]{3})? *$/i.test(
    wordsOf(header),
  );

const timeParts =
  /date|time|born|birth|created|modified|expir|deadline|[_ ](at|on)$|datum|geburt|fecha|дата|日期|日付|날짜/i;
const timeWords = /\b(ts|dt|dob|day|week|month|due|start|end|since|until|when|data)\b|\b(at|on|from|to|\w{3,}ed) *$/i;

/** Whether a header names a date or a time, as `Order Date`, `shippedAt` and `Hired` do. */
export const namesTime = (header: string): boolean =>
  timeParts.test(header) || (timeWords.test(wordsOf(header)) && !wordsOf(header).split(' ').some(namesAmount));

/** Whether a header names something that is numbered like 1.9, 1.10. */
export const namesVersion = (header: string): boolean =>
  /\b(version|ver|release|revision|rev|firmware|section|chapter|clause)s?( no| number)? *$/i.test(wordsOf(header));

/** Adds `_2`, `_3` and so on until the name is free. */
export function freeName(name: string, isTaken: (name: string) => boolean): string {
  let free = name;
  for (let n = 2; isTaken(free); n++) free = `${name.slice(0, nameLengthMax - `_${n}`.length)}_${n}`;
  return free;
}

export function checkName(flag: string, name: string): void {
  if (isName(name)) return;
  throw new UsageFailure(
    `${flag}: ${quoted(name)} is not a valid name. Use up to ${nameLengthMax} ASCII letters, digits, _, - and ., ` +
      `starting with a letter or _, such as ${columnNameOf(name, 0)}.`,
  );
}
