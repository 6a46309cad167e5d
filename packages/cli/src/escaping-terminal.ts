import { escapeControls } from '@kimberlite/base';
import type { Terminal } from './terminal.ts';

const clearLine = '\r\u001b[K';
/**
 * The control sequences that are not escaped, because the CLI writes them itself: newlines and, if colours are on, the
 * codes for bold, dim and foreground colours.
 */
const plainLayout = /(\n)/;
const colouredLayout = /(\n|\u001b\[(?:1|2|22|3[1-69])m)/;

/**
 * Escapes control characters in everything that a command writes. It cannot distinguish a user's newline or colour from
 * the CLI's own, so code that prints a value also passes it through `escapeControls` or `JSON.stringify`.
 */
export function escapingTerminal(raw: Omit<Terminal, 'outVerbatim'>): Terminal {
  const layout = raw.colors.isColorSupported ? colouredLayout : plainLayout;
  const escaped = (text: string): string =>
    text
      .split(layout)
      .map((part, i) => (i % 2 === 0 ? escapeControls(part) : part))
      .join('');
  return {
    ...raw,
    out: (text) => raw.out(escaped(text)),
    outVerbatim: raw.out,
    err: (text) => {
      const redraw = raw.interactive && text.startsWith(clearLine) ? clearLine : '';
      raw.err(redraw + escaped(text.slice(redraw.length)));
    },
  };
}
