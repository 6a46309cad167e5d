// What the manual consists of, and where each part is on the site. Paths start at the repository's root.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path/posix';
import { root } from '../packages/cli/bin/tools.js';

export const read = (path) => readFileSync(join(root, path), 'utf8');

const published = ['docs', 'deploy', 'README.md', 'ARCHITECTURE.md', 'CONTRIBUTING.md', 'CHANGELOG.md', 'LICENSE'];

function filesAt(path) {
  if (statSync(join(root, path)).isFile()) return [path];
  const names = readdirSync(join(root, path)).filter(
    (name) => !/^(\..*|node_modules|dist|.*\.(pem|token))$/.test(name),
  );
  return names.flatMap((name) => filesAt(join(path, name)));
}

/** In a clone, only files that git tracks are published, because trying an example leaves keys and data beside it. */
const tracked = existsSync(join(root, '.git'))
  ? new Set(execFileSync('git', ['ls-files', '-z', ...published], { cwd: root, encoding: 'utf8' }).split('\0'))
  : null;

export const files = published.flatMap(filesAt).filter((path) => tracked?.has(path) ?? true);

const foldersOf = (path) => (path.includes('/') ? [dirname(path), ...foldersOf(dirname(path))] : []);
export const folders = [...new Set(files.flatMap(foldersOf))];

export const isImage = (path) => /\.(png|jpe?g|gif|webp|svg|ico)$/.test(path);

/** The page that shows a file or folder. Dots are replaced, because VitePress takes a link with an extension for a download. */
export function pageOf(path) {
  if (!path.endsWith('.md')) return `files/${path.replace(/[^\w/-]/g, '-')}.md`;
  return path === 'README.md' ? 'about.md' : path.replace(/^docs\//, '').replace(/README\.md$/, 'index.md');
}

/** The `##` sections of the index, each with the pages that its table links to. */
export const sections = read('docs/README.md')
  .split(/^## /m)
  .slice(1)
  .map((text) => ({
    title: text.slice(0, text.indexOf('\n')),
    pages: [...text.matchAll(/^\| (.*?) \| (.*) \|$/gm)].flatMap(([, first, second]) => {
      const link = /\[(.+?)\]\((.+?\.md)\)/g;
      const linksIn = (cell) => [...cell.matchAll(link)].map(([, title, to]) => ({ title, path: join('docs', to) }));
      // The text of a link within a sentence is no title.
      const titled = ({ path }) => ({ title: /^# (.+)$/m.exec(read(path))[1], path });
      const covers = second.replace(link, '$1');
      return [...linksIn(first).map((page) => ({ covers, ...page })), ...linksIn(second).map(titled)];
    }),
  }))
  .filter(({ pages }) => pages.length > 0);
