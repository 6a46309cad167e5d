// Plugins for markdown-it, which make pages that are written for a git host work on the site.
import { dirname, join } from 'node:path/posix';
import { files, folders, pageOf } from './manual.js';

const onSite = new Set([...files, ...folders]);

function relink(token, following, source) {
  const attribute = token.type === 'image' ? 'src' : 'href';
  const [, target, anchor] = /^([^:#]+)(#.*|)$/.exec(token.attrGet(attribute) ?? '') ?? [];
  if (target === undefined) return;
  const path = join(dirname(source), decodeURI(target)).replace(/\/$/, '');
  if (token.type === 'image') token.attrSet('src', `/raw/${path}`);
  else if (onSite.has(path) || /^(docs|deploy)\//.test(path)) token.attrSet('href', `/${pageOf(path)}${anchor}`);
  else {
    const attrs = Object.entries({ class: 'source', tabindex: '0', title: path });
    Object.assign(token, { type: 'span_open', tag: 'span', attrs });
    Object.assign(
      following.find(({ type }) => type === 'link_close'),
      { type: 'span_close', tag: 'span' },
    );
  }
}

/** Points relative links at the site's pages. The packages' source is not on the site, so a link to it shows its path instead. */
export function links(md) {
  md.core.ruler.push('relink', ({ tokens, env }) => {
    const source = env.frontmatter?.source;
    if (source === undefined) return;
    for (const { children } of tokens) children?.forEach((token, at) => relink(token, children.slice(at), source));
  });
}

export function diagrams(md) {
  const { fence } = md.renderer.rules;
  md.renderer.rules.fence = (tokens, at, ...rest) =>
    tokens[at].info.trim() === 'mermaid'
      ? `<Diagram source="${encodeURIComponent(tokens[at].content)}" />`
      : fence(tokens, at, ...rest);
}

/** Vue would evaluate `{{ … }}`. */
export function literalBraces(md) {
  for (const name of ['text', 'code_inline']) {
    const render = md.renderer.rules[name];
    md.renderer.rules[name] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;');
  }
}

/** Gives each cell its column's heading, so that a phone can show the rows of a wide table as lists. */
export function cellLabels(md) {
  md.core.ruler.push('cell-labels', ({ tokens }) => {
    let labels = [];
    let column = 0;
    tokens.forEach((token, at) => {
      if (token.type === 'table_open') labels = [];
      if (token.type === 'tr_open') column = 0;
      if (token.type === 'th_open') labels.push(tokens[at + 1].children.map(({ content }) => content).join(''));
      if (token.type === 'td_open' && labels.length > 2) token.attrSet('data-label', labels[column++]);
    });
  });
}
