import { escapeControls } from '@kimberlite/base';

// Escapes CSV text so that a spreadsheet cannot run it as a formula, and its control characters cannot reach a
// terminal. Every escaped form starts with an apostrophe, which spreadsheets take to mean text.

/**
 * Matches text that a spreadsheet would evaluate, which is exported with a leading apostrophe. It also matches such
 * text after existing apostrophes: `'=1` becomes `''=1`, so that an import can always remove exactly one.
 */
const formula = /^'*(?:\s*[=+\-@＝＋－＠]|[\t\r\n])/;
/** The form of text that contains control characters: an apostrophe and a JSON string. */
const isEscaped = (text: string): boolean => /^'+"/.test(text) && text.endsWith('"') && /\\[ubfr]/.test(text);

const hasControls = (text: string): boolean => {
  const rest = text.replaceAll(/\r?\n|\t/g, '');
  return escapeControls(rest) !== rest;
};

// Matches a formula that starts inside a value. A spreadsheet that splits on semicolons or tabs does not see the quotes
// of a comma-separated file. It starts a cell after each of those characters and after each line break, and may drop
// quotes at the start of that cell.
const innerFormula = /([;\t\n])(?='*["\p{Zs}]*[=+\-@＝＋－＠])/gu;
const innerGuard = /([;\t\n])'(?='*["\p{Zs}]*[=+\-@＝＋－＠])/gu;
/** A line such as `- milk` or `Ann; +49 30 1234`. It has no function call, link or open operator, so it is harmless. */
const plainLine = /^[\p{L}\p{M}\p{N}\s.,:;'?%/+\-@]*[\p{L}\p{M}\p{N}.?%]\r?$/u;

/** Puts an apostrophe before each formula that starts inside the text. */
function guardInner(text: string): string {
  return mapLines(text, (line) => line.replace(innerFormula, "$1'"));
}

function unguardInner(text: string): string {
  return mapLines(text, (line) => line.replace(innerGuard, '$1'));
}

/** Changes the lines that are not plain. Each line includes the line break before it. */
function mapLines(text: string, change: (line: string) => string): string {
  if (!/[;\t\n]/.test(text)) return text;
  return text.replace(/\n?[^\n]+/g, (line) => (plainLine.test(line) ? line : change(line)));
}

/** Makes text inert in spreadsheets and terminals. Tabs and line breaks stay as they are. */
export function protectText(text: string): string {
  const safe = protectStart(text);
  const guarded = guardInner(safe);
  // If apostrophes were inserted inside the value, also add a leading one as a marker. An import removes inner
  // apostrophes only from marked values, so `;'+` in another program's file stays unchanged.
  return guarded === safe ? safe : `'${guarded}`;
}

/** Reverses `protectText`. Any other text is returned as it is. */
export function restoreText(text: string): string {
  if (!text.startsWith("'")) return text;
  const guarded = text.slice(1);
  const safe = unguardInner(guarded);
  return restoreStart(safe !== guarded && guardInner(safe) === guarded ? safe : text);
}

function protectStart(text: string): string {
  if (hasControls(text)) return `'${escapeControls(JSON.stringify(text))}`;
  return formula.test(text) || isEscaped(text) ? `'${text}` : text;
}

function restoreStart(text: string): string {
  if (!text.startsWith("'")) return text;
  const rest = text.slice(1);
  if (formula.test(rest) || isEscaped(rest)) return rest;
  if (!isEscaped(text)) return text;
  try {
    return String(JSON.parse(rest));
  } catch {
    return text;
  }
}
