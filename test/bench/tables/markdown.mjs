// Formats figures as Markdown, and puts them into a page.

/**
 * Rounds to three digits, or to two below ten. Throws if a benchmark has not reported the figure.
 * @type {(value: number) => string}
 */
export function figure(value) {
  if (!Number.isFinite(value)) throw new Error(`a figure is ${value}, not a number`);
  return value.toLocaleString('en-US', { maximumSignificantDigits: Math.abs(value) < 10 ? 2 : 3 });
}

/** @type {(unit: string) => (value: number) => string} */
const inUnit = (unit) => (value) => `${figure(value)}${unit}`;
export const [us, ms, seconds, kib, mib, percent] = [' µs', ' ms', ' s', ' KiB', ' MiB', '%'].map(inUnit);

/** @type {(header: string[], rows: string[][]) => string} */
export const table = (header, rows) =>
  [header, header.map(() => '---'), ...rows]
    .map((cells) => `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|`)
    .join('\n');

const opening = /^<!-- figures: (.+) -->\r?$/gm;
const closing = '<!-- end of figures -->';

/** @type {(page: string) => string[]} */
export const blockNamesIn = (page) => [...page.matchAll(opening)].map(([, name]) => name);

/**
 * Replaces what stands between each `<!-- figures: NAME -->` and the next `<!-- end of figures -->`.
 * @type {(page: string, blocks: Record<string, string>) => string}
 */
export function withFigures(page, blocks) {
  const newline = page.includes('\r\n') ? '\r\n' : '\n';
  return page
    .split(/^(?=<!-- figures: )/m)
    .map((part) => {
      const [name] = blockNamesIn(part);
      if (name === undefined) return part;
      if (!Object.hasOwn(blocks, name)) throw new Error(`no benchmark has the figures "${name}"`);
      if (!part.includes(closing)) throw new Error(`the figures "${name}" lack their line ${closing}`);
      const block = `<!-- figures: ${name} -->\n\n${blocks[name]}\n\n`;
      return block.replaceAll('\n', newline) + part.slice(part.indexOf(closing));
    })
    .join('');
}
