import { escapeControls } from '@kimberlite/base';

// How text is protected in a CSV file. Both forms start with an apostrophe, which spreadsheets take to mean text.

/** Text that a spreadsheet would evaluate. Leading apostrophes count too, so that removing one is always correct. */
const formula = /^'*(?:\s*[=+\-@＝＋－＠]|[\t\r\n])/;
/** The form of text that contains control characters: an apostrophe and a JSON string. */
const isEscaped = (text: string): boolean => /^'+"/.test(text) && text.endsWith('"') && /\\[ubfr]/.test(text);

const hasControls = (text: string): boolean => {
  const rest = text.replaceAll(/\r?\n|\t/g, '');
  return escapeControls(rest) !== rest;
};

/** Makes text inert in spreadsheets and terminals. Tabs and line breaks stay as they are. */
export function protectText(text: string): string {
  if (hasControls(text)) return `'${escapeControls(JSON.stringify(text))}`;
  return formula.test(text) || isEscaped(text) ? `'${text}` : text;
}

/** Reverses `protectText`. Any other text is returned as it is. */
export function restoreText(text: string): string {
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
