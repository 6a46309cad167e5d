import type { Node } from 'typescript/ast';

export interface Docstring {
  readonly text: string;
  readonly tags: readonly { readonly name: string; readonly text: string }[];
}

/** Parses the docstring of a declaration. Its text is empty if there is none. */
export function docstringOf(node: Node): Docstring {
  // The node's text includes any line comments above it.
  const comments = node.jsDoc?.at(-1)?.getText() ?? '';
  const body = comments.slice(comments.lastIndexOf('/**') + 3, -2).replace(/^ *\* ?/gm, '');
  const [text = '', ...tags] = body.split(/(?:^|\s)@(?=[a-z])/);
  return {
    text: text.trim(),
    tags: tags.map((tag) => {
      const [name = ''] = tag.split(/\s/, 1);
      return { name, text: tag.slice(name.length).trim() };
    }),
  };
}

export const tagsOf = ({ tags }: Docstring, name: string): string[] =>
  tags.filter((tag) => tag.name === name).map(({ text }) => text);

export const isInternal = (node: Node): boolean => tagsOf(docstringOf(node), 'internal').length > 0;
