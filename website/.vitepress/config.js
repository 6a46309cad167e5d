import { slug } from 'github-slugger';
import { pageOf, read, sections } from '../manual.js';
import { cellLabels, diagrams, links, literalBraces } from '../markdown.js';

const { description, version } = JSON.parse(read('package.json'));
const linkTo = (path) => `/${pageOf(path).replace(/(index)?\.md$/, '')}`;
const icon =
  '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><path fill="#5672cd" d="M4 2h8l4 5-8 8-8-8z"/></svg>';

// oxlint-disable-next-line import/no-default-export -- VitePress requires it.
export default {
  title: 'Kimberlite',
  description,
  base: process.env.DOCS_BASE ?? '/',
  srcDir: 'pages',
  srcExclude: ['public/**'],
  outDir: 'dist',
  metaChunk: true,
  head: [['link', { rel: 'icon', href: `data:image/svg+xml,${encodeURIComponent(icon)}` }]],
  // The site's test checks the links of the output, with their anchors.
  ignoreDeadLinks: true,
  markdown: {
    html: false,
    // The highlighter has no grammar for these, and would warn.
    languages: ['haproxy', 'promql'].map((name) => ({ name, scopeName: `source.${name}`, patterns: [] })),
    attrs: { disable: true },
    anchor: { slugify: (heading) => slug(heading) },
    config: (md) => md.use(links).use(diagrams).use(literalBraces).use(cellLabels),
  },
  // The search index is one large chunk, which loads on the first search.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  themeConfig: {
    nav: [{ text: `Changes in ${version}`, link: linkTo('CHANGELOG.md') }],
    sidebar: sections.map(({ title, pages }) => ({
      text: title,
      collapsed: false,
      items: pages.map((page) => ({ text: page.title.replaceAll('`', ''), link: linkTo(page.path) })),
    })),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        miniSearch: {
          // These pages have many short sections, which would push the guides out of the first results.
          searchOptions: { boostDocument: (id) => (/\/(sdk\/|internals\/|CHANGELOG)/.test(id) ? 0.4 : 1) },
        },
      },
    },
  },
};
