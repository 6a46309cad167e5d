import stringWidth from 'string-width';
import type { Terminal } from './terminal.ts';

type Cells = readonly (readonly string[])[];

/** Terminal columns between two table columns. */
const gap = 2;
/** Text is never cut to fewer terminal columns than this. */
const cutWidthMin = 12;

let graphemes: Intl.Segmenter | undefined;
const isAscii = (text: string): boolean => /^[ -~]*$/.test(text);
const widthOf = (text: string): number => (isAscii(text) ? text.length : stringWidth(text));

/** The longest start of `text` that fits in `width` terminal columns, and at least one character. */
function startOf(text: string, width: number): string {
  const head = text.slice(0, width * 16);
  if (isAscii(head)) return head.slice(0, width);
  graphemes ??= new Intl.Segmenter();
  let start = '';
  let used = 0;
  for (const { segment } of graphemes.segment(head)) {
    used += widthOf(segment);
    if (used > width && start !== '') break;
    start += segment;
  }
  return start;
}

/** Cuts the widest of the columns that allow it until the table fits in `width`. Null if it cannot fit. */
export function fitColumns(
  head: readonly string[],
  rows: Cells,
  canCut: readonly boolean[],
  width: number,
): Cells | null {
  if (width === Infinity) return rows;
  const natural = head.map((name, i) => rows.reduce((max, row) => Math.max(max, widthOf(row[i] ?? '')), widthOf(name)));
  const widthsAt = (cap: number): readonly number[] =>
    natural.map((full, i) => (canCut[i] ? Math.min(full, Math.max(cap, widthOf(head[i] ?? ''))) : full));
  for (let cap = Math.max(width, cutWidthMin); cap >= cutWidthMin; cap--) {
    const widths = widthsAt(cap);
    if (widths.reduce((sum, each) => sum + each + gap, -gap) > width) continue;
    const cut = (text: string, max = 0): string => (widthOf(text) <= max ? text : `${startOf(text, max - 1)}…`);
    return rows.map((row) => row.map((text, i) => cut(text, widths[i])));
  }
  return null;
}

/** Shows each row as a block of names and values. Long values wrap, so nothing is cut. */
export function stackedRows({ width, colors }: Terminal, head: readonly string[], rows: Cells): string {
  const indent = Math.max(...head.map(widthOf)) + gap;
  const valueWidth = Math.max(width - indent, cutWidthMin);
  const entry = (text: string, i: number): string => {
    const parts: string[] = [];
    for (let rest = text; rest !== ''; rest = rest.slice(parts.at(-1)?.length)) parts.push(startOf(rest, valueWidth));
    return colors.bold((head[i] ?? '').padEnd(indent)) + parts.join(`\n${' '.repeat(indent)}`);
  };
  return rows.map((row) => row.map(entry).join('\n')).join('\n\n');
}
