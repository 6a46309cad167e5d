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

/** Whether a value may label a row of totals, as `Total` and `Transactions Total` do. So does `Total Recall`. */
export const isTotalsLabel = (value: string): boolean => anyWord.test(value);

const labelPlace = ({ values }: CsvLine): number => values.findIndex((value) => value !== '');

/** What the rows above a closing row hold in one column. */
interface Above {
  filled: number;
  data: number;
  /** With a decimal point, and with a decimal comma. */
  readonly sums: number[];
}

const numbersOf = (value: string): readonly number[] =>
  (['.', ','] as const).map((mark) => Number(plainNumber(value, mark) ?? Number.NaN));

type Rows = () => AsyncIterable<readonly CsvLine[]>;

/** Whether a row sums up those above it, has its label among numbers or dates, or lacks most of their values. */
async function standsOut(row: CsvLine, read: Rows): Promise<boolean> {
  const columns = row.values.map((): Above => ({ filled: 0, data: 0, sums: [0, 0] }));
  let count = 0;
  for await (const lines of read()) {
    for (const { values } of lines.filter(({ line }) => line < row.line)) {
      count += 1;
      for (const [i, column] of columns.entries()) {
        const value = values[i] ?? '';
        column.filled += Number(value !== '');
        column.data += Number(looksLikeData(value));
        for (const [k, number] of numbersOf(value).entries()) column.sums[k] = (column.sums[k] ?? 0) + (number || 0);
      }
    }
  }
  const isSum = ({ data, sums }: Above, i: number): boolean =>
    data > 1 && numbersOf(row.values[i] ?? '').some((n, k) => Math.abs(n - (sums[k] ?? 0)) < Math.abs(n) * 1e-9);
  const lacking = columns.filter(({ filled }, i) => filled === count && row.values[i] === '').length;
  const label = columns[labelPlace(row)];
  return count > 0 && (columns.some(isSum) || label?.data === count || lacking * 2 > columns.length);
}

/**
 * Fails if one of a file's `last` rows holds totals. Returns a note if the very last one only may. `read` yields all rows
 * again, and is called only if a row has such a label.
 */
export async function checkTotals(
  last: readonly CsvLine[],
  quotesMarkText: boolean,
  read: Rows,
): Promise<readonly string[]> {
  for (const row of last) {
    const { line, values } = row;
    const place = labelPlace(row);
    const label = values[place] ?? '';
    if (!isTotalsLabel(label) || (quotesMarkText && row.quoted?.[place] === true)) continue;
    const isLast = row === last.at(-1);
    const skip = `--last-line ${line - 1} to skip it`;
    if ((isLast && onlyWord.test(label) && values.some(looksLikeData)) || (await standsOut(row, read))) {
      const problem = `Line ${line} looks like a row of totals: it starts with ${quoted(label)}.`;
      throw fail('AmbiguousRow', problem, `Pass ${skip}, or --last-line ${last.at(-1)?.line} to import it.`);
    }
    if (isLast) return [`Line ${line} is read as a row, although ${quoted(label)} may label totals; pass ${skip}.`];
  }
  return [];
}
