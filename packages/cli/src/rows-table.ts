import { escapeControls } from '@kimberlite/base';
import { timestampText } from '@kimberlite/import-export/text';
import type { ColumnTypes } from '@kimberlite/tooling';
import CliTable from 'cli-table3';
import { fitColumns, stackedRows } from './fit-table.ts';
import type { Terminal } from './terminal.ts';

type Row = Readonly<Record<string, unknown>>;

/** Replaces the microseconds in a row's timestamp columns by ISO 8601 text. */
export const withIsoTimestamps = (row: Row, types: ColumnTypes): Row =>
  Object.fromEntries(
    Object.entries(row).map(([name, value]) => {
      // Check the value as well as the type. The types come from a separate query, so the column may have been replaced
      // since.
      const isTime = types.get(name) === 'timestamp' && /^-?\d+$/.test(String(value));
      return [name, isTime ? timestampText(String(value)) : value];
    }),
  );

/**
 * Rows shown as a table: a column for every name that occurs, in order of appearance. Long text is cut to fit the
 * terminal. If that is not enough, or there is only one row, each value gets a line of its own.
 */
export function rowsTable(terminal: Terminal, rows: readonly Row[], types: ColumnTypes = new Map()): string {
  const names = [...new Set(rows.flatMap((row) => Object.keys(row)))];
  const cells = rows.map((row) => withIsoTimestamps(row, types)).map((row) => names.map((name) => shown(row[name])));
  const canCut = names.map(
    (name) =>
      rows.length > 1 &&
      types.get(name) !== 'timestamp' &&
      types.get(name) !== 'int' &&
      types.get(name) !== 'decimal' &&
      rows.every((row) => typeof row[name] !== 'number'),
  );
  const fitted = fitColumns(names, cells, canCut, terminal.width);
  return fitted === null ? stackedRows(terminal, names, cells) : table(terminal, names, fitted);
}

export function table(terminal: Terminal, head: readonly string[], rows: readonly (readonly string[])[]): string {
  const { bold } = terminal.colors;
  const grid = new CliTable({
    head: head.map((name) => bold(name)),
    // The library's colours ignore NO_COLOR, so the cells carry their own.
    style: { head: [], border: [], compact: true, 'padding-left': 0, 'padding-right': 0 },
    chars: plainLines,
  });
  for (const row of rows) grid.push([...row]);
  return grid.toString();
}

const plainLines = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '  ',
};

/** Escapes a value before its column is measured, so that the table stays aligned. */
const printable = (text: string): string =>
  escapeControls(
    text.replace(/[\u0000-\u001f\u007f-\u009f]/g, (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`),
  );

function shown(value: unknown): string {
  if (value === undefined) return '';
  if (value === null) return 'null';
  return printable(typeof value === 'string' ? value : JSON.stringify(value));
}
