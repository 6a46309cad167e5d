import type { Symbol as Declared } from 'typescript/sync';
import type { Declaration, Field, Overload } from './declarations.ts';
import { type Docstring, tagsOf } from './docstring.ts';

/** Finds the address of an entry, relative to the page that is being written. Undefined if it has no entry. */
export interface Links {
  readonly to: (symbol: Declared) => string | undefined;
  /** For the target of a docstring's link, such as `Tenant.lock`, or `release` within `Lock`. */
  readonly toName: (name: string, within: Declaration) => string | undefined;
  /** Links to the methods that a class or an interface inherits. */
  readonly toInherited: (heir: Declaration) => string[];
}

/** The anchor that GitHub gives a heading. */
export const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(' ', '-')
    .replace(/[^\w-]/g, '');

export const link = (text: string, address: string | undefined): string =>
  address === undefined ? `\`${text}\`` : `[\`${text}\`](${address})`;

const codeBlock = (code: string): string => `\`\`\`ts\n${code}\n\`\`\``;
export const sentence = (label: string, items: readonly string[]): string[] =>
  items.length === 0 ? [] : [`${label} ${items.join(', ')}.`];

/** Returns the section of one declaration, as paragraphs. */
export function sectionOf(declaration: Declaration, links: Links): string[] {
  const { name, heading, doc, code, overloads, fields, methods, uses } = declaration;

  const prose = (text: string): string =>
    text.replace(/\{@link ([\w.]+)\}/g, (_, target: string) => link(target, links.toName(target, declaration)));

  const typeLinks = (types: readonly Declared[]): string[] =>
    [...new Set(types)].flatMap((type) => {
      const address = links.to(type);
      return address === undefined || type.name === name ? [] : link(type.name, address);
    });

  function describe(docstring: Docstring): string[] {
    const parameters = [...tagsOf(docstring, 'typeParam'), ...tagsOf(docstring, 'param')];
    const notes = [
      ...parameters.map((text) => text.replace(/^(\w+) /, '- `$1`: ')),
      ...tagsOf(docstring, 'throws').map((text) => `- Throws ${text}`),
      ...tagsOf(docstring, 'deprecated').map((text) => `- Deprecated. ${text}`),
    ];
    const list = notes.map((note) => note.replaceAll('\n', '\n  ')).join('\n');
    return [prose(docstring.text), prose(list), ...tagsOf(docstring, 'example').map(codeBlock)];
  }

  function overload({ code, doc, options, uses }: Overload): string[] {
    const optionLinks = [...new Set(options.map(({ owner }) => owner))].map((owner) => {
      const names = options.filter((option) => option.owner === owner).map(({ name }) => name);
      return link(names.join('`, `'), owner && links.to(owner));
    });
    const others = uses.filter((type) => !options.some(({ owner }) => owner === type));
    const see = [...sentence('Options:', optionLinks), ...sentence('Types:', typeLinks(others))];
    return [codeBlock(code), ...describe(doc), see.join(' ')];
  }

  function cellsOf({ name, type, doc, uses }: Field): string[] {
    const [given = ''] = tagsOf(doc, 'default');
    const isLiteral = /^('[^']*'|\d+|true|false)$/.test(given);
    const examples = tagsOf(doc, 'example').map((example) => `Example: \`${example}\``);
    const shown = type.replace(/\/\*\*.*?\*\/|\breadonly (?=\w+\??:)| \| undefined$/gs, '');
    const linked = typeLinks(uses);
    const isLinked = linked.length === 1 && /^\w+$/.test(shown);
    const description = [
      prose(doc.text).replaceAll('\n- ', '<br>'),
      ...examples,
      ...(isLinked ? [] : sentence('See', linked)),
    ];
    return [
      `\`${name}\``,
      isLinked ? linked.join() : `\`${shown}\``,
      isLiteral ? `\`${given}\`` : given,
      description.join(' '),
    ];
  }

  function table(): string {
    const rows = fields.map(cellsOf);
    const hasDefaults = rows.some(([, , given]) => given !== '');
    return [['Field', 'Type', 'Default', 'Description'], ['---', '---', '---', '---'], ...rows]
      .map((cells) => (hasDefaults ? cells : cells.toSpliced(2, 1)))
      .map((cells) => `| ${cells.map((cell) => cell.replace(/\s+/g, ' ').trim().replaceAll('|', '\\|')).join(' | ')} |`)
      .join('\n');
  }

  const methodLinks = [...methods.keys()].map((method) => link(method, `#${anchorOf(name + method)}`));
  return [
    `## ${heading}`,
    code === null ? '' : codeBlock(code),
    ...describe(doc),
    ...sentence('Types:', typeLinks(uses)),
    ...overloads.flatMap(overload),
    fields.length === 0 ? '' : table(),
    ...sentence('Methods:', methods.size > 3 ? methodLinks : []),
    ...sentence('Inherited methods:', links.toInherited(declaration)),
    ...[...methods].flatMap(([method, all]) => [
      `### ${name}${method.startsWith('[') ? '' : '.'}${method}`,
      ...all.flatMap(overload),
    ]),
  ].filter((paragraph) => paragraph !== '');
}
