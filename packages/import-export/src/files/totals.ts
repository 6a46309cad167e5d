import { fail } from '@kimberlite/tooling';
import { plainNumber } from '../values/numbers.ts';
import { looksLikeData } from './csv-header.ts';
import type { CsvLine } from './csv-lines.ts';
import { quoted } from './field.ts';

const words = '(grand |sub)?(totals?|totale?s?|totaal|sum|summe|gesamt(summe|ergebnis|betrag)?|合計|合计|итого)';
const onlyWord = new RegExp(`^${words}:?$`, 'i');
const anyWord = new RegExp(`(^|[\\s(])${words}($|[\\s:)])`, 'i');

/** Rows at the end of a file among which a row of totals is sought. Balances and remarks may follow it. */
export const closingRowsMax = 5;

/**
 * Whether a value may label a row of totals, such as `Total` or `Transactions Total`. A match is only a hint, because
 * data such as `Total Recall` matches too.
 */
export const isTotalsLabel = (value: string): boolean => anyWord.test(value);

/**
 * The smallest whole-number sum that counts as evidence of a totals row. Smaller numbers often add up by chance, as the
 * ids 1, 2 and 3 do.
 */
const wholeSumMin = 100;

/** Statistics of one column over the rows above a suspected row of totals. */
interface Above {
  filled: number;
  data: number;
  nonZero: number;
  /** Two sums of the column: one reading a point as the decimal mark, and one reading a comma. */
  readonly sums: number[];
}

const numbersOf = (value: string): readonly number[] =>
  (['.', ','] as const).map((mark) => Number(plainNumber(value, mark) ?? Number.NaN));

type Rows = () => AsyncIterable<readonly CsvLine[]>;

/** Whether a row sums up those above it, has its label among numbers or dates, or is a remark such as `Total: 2`. */
async function standsOut(row: CsvLine, place: number, read: Rows): Promise<boolean> {
  const columns = row.values.map((): Above => ({ filled: 0, data: 0, nonZero: 0, sums: [0, 0] }));
  let count = 0;
  for await (const lines of read()) {
    for (const { values } of lines.filter(({ line }) => line < row.line)) {
      count += 1;
      for (const [i, column] of columns.entries()) {
        const value = values[i] ?? '';
        column.filled += Number(value !== '');
        column.data += Number(looksLikeData(value));
        column.nonZero += Number(/[1-9]/.test(value));
        for (const [k, number] of numbersOf(value).entries()) column.sums[k] = (column.sums[k] ?? 0) + (number || 0);
      }
    }
  }
  const isTelling = (n: number): boolean => !Number.isInteger(n) || Math.abs(n) >= wholeSumMin;
  const isSum = ({ nonZero, sums }: Above, i: number): boolean =>
    nonZero > 1 &&
    numbersOf(row.values[i] ?? '').some((n, k) => isTelling(n) && Math.abs(n - (sums[k] ?? 0)) < Math.abs(n) * 1e-9);
  const lacking = columns.filter(({ filled }, i) => filled === count && row.values[i] === '').length;
  const isRemark = lacking * 2 > columns.length && /:\P{L}*$/u.test(row.values[place] ?? '');
  return count > 0 && (columns.some(isSum) || columns[place]?.data === count || isRemark);
}

/**
 * Throws if one of a file's `last` rows clearly holds totals, and returns a note for each doubtful row. `read` yields
 * all rows again, and is called only if a row has a label such as `Total`.
 */
export async function checkTotals(
  last: readonly CsvLine[],
  quotesMarkText: boolean,
  read: Rows,
): Promise<readonly string[]> {
  const notes: string[] = [];
  for (const row of last) {
    const { line, values } = row;
    const place = values.findIndex(isTotalsLabel);
    const label = values[place];
    if (label === undefined) continue;
    const isFirst = place === values.findIndex((value) => value !== '');
    // Never refuse a label whose quotes mark it as text. Kimberlite's own CSV export quotes such labels, and must
    // import without flags.
    const mayRefuse = isFirst && !(quotesMarkText && row.quoted?.[place] === true);
    const isPlain = row === last.at(-1) && onlyWord.test(label) && values.some(looksLikeData);
    const skip = `--last-line ${line - 1} to skip it`;
    if (mayRefuse && (isPlain || (await standsOut(row, place, read)))) {
      const problem = `Line ${line} looks like a row of totals: it starts with ${quoted(label)}.`;
      throw fail('AmbiguousRow', problem, `Pass ${skip}, or --last-line ${last.at(-1)?.line} to import it.`);
    }
    const rest = row === last.at(-1) ? '' : ' and the rows below';
    if (isFirst || isPlain)
      notes.push(`Line ${line} is read as a row, although ${quoted(label)} may label totals; pass ${skip}${rest}.`);
  }
  return notes;
}
