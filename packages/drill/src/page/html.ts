import { escapeControls, redactTokens } from '@kimberlite/base';

export { milliseconds, seconds, whole } from '../application-report/units.ts';

/** Markup that is safe to insert. Everything else that enters a page is escaped. */
export class Html {
  readonly markup: string;

  constructor(markup: string) {
    this.markup = markup;
  }
}

export type Content = Html | string | number | null | readonly Content[];

/**
 * Longer texts are cut, because a problem may quote every node's status. The terminal and `--json` have the full text.
 */
const textCharactersMax = 4_000;

function markupOf(content: Content): string {
  if (content instanceof Html) return content.markup;
  if (content === null) return '';
  if (typeof content === 'object') return content.map(markupOf).join('');
  // Reports are passed around, and a command line may hold a token.
  const text = redactTokens(String(content));
  const shown = text.length > textCharactersMax ? `${text.slice(0, textCharactersMax)}…` : text;
  const printable = shown.split('\n').map(escapeControls).join('\n');
  return printable.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** A template whose values are escaped, for text and for quoted attributes. */
export const html = (parts: TemplateStringsArray, ...values: readonly Content[]): Html =>
  new Html(parts.map((part, index) => part + markupOf(values[index] ?? null)).join(''));

export interface Column {
  readonly title: string;
  readonly isNumber?: boolean;
}

/** A table whose rows start with their header. On a phone, each row becomes a list of labelled values. */
export function table(name: string, columns: readonly Column[], rows: readonly (readonly Content[])[]): Html {
  const kind = (index: number): string => (columns[index]?.isNumber === true ? 'number' : 'text');
  const cell = (content: Content, index: number): Html =>
    index === 0
      ? html`<th scope="row">${content}</th>`
      : html`<td class="${kind(index)}" data-title="${columns[index]?.title ?? ''}"><span>${content}</span></td>`;
  return html`<table class="list" aria-label="${name}">
<thead><tr>${columns.map(({ title }, index) => html`<th scope="col" class="${kind(index)}">${title}</th>`)}</tr></thead>
<tbody>${rows.map((row) => html`<tr>${row.map(cell)}</tr>\n`)}</tbody></table>`;
}

export const flagged = (isBad: boolean, content: Content): Content =>
  isBad ? html`<span class="bad">${content}</span>` : content;

export const pairs = (kind: string, entries: readonly (readonly [string, Content])[]): Html =>
  html`<dl class="${kind}">${entries.map(([label, value]) => html`<div><dt>${label}</dt><dd>${value}</dd></div>`)}</dl>`;
