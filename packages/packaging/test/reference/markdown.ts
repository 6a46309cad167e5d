export type Row = readonly string[];

/** Joins the blocks that are not empty. */
export const blocks = (...parts: readonly string[]): string => parts.filter((part) => part !== '').join('\n\n');

export const code = (text: string): string => `\`${text}\``;

/** Escapes help text for Markdown, except in its code spans. */
export const plain = (text: string): string =>
  text.replace(/`[^`]*`|[<*[\\]|\b_/g, (match) => (match.length > 1 ? match : `\\${match}`));

/** Empty if there are no rows. */
export function table(head: Row, rows: readonly Row[]): string {
  const line = (cells: Row): string => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return rows.length === 0 ? '' : [head, head.map(() => '---'), ...rows].map(line).join('\n');
}

/** Tests are not type-checked, so a constant that was renamed arrives as undefined. */
export function count(value: number | undefined): string {
  if (value === undefined || !Number.isFinite(value)) throw new Error(`expected a constant, but got ${value}`);
  return value.toLocaleString('en-US');
}

/** Uses the first unit that divides the value, so that nothing is rounded. */
function inUnit(value: number, units: Readonly<Record<string, number>>): string {
  const [name, size] = Object.entries(units).find(([, each]) => value % each === 0) ?? ['', Number.NaN];
  return `${count(value / size)} ${value === size ? name.replace(/(?<=..)s$/, '') : name}`;
}

export const bytes = (value: number): string =>
  inUnit(value, { TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, bytes: 1 });

export const ms = (value: number): string =>
  inUnit(value, { years: 31_557_600_000, days: 86_400_000, hours: 3_600_000, minutes: 60_000, seconds: 1000, ms: 1 });

export const us = (value: number): string => ms(value / 1000);
