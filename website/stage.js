// Gathers the manual from across the repository into the one folder that VitePress reads.
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, extname, join, relative } from 'node:path/posix';
import { root } from '../packages/cli/bin/tools.js';
import { files, folders, isImage, pageOf, read, sections } from './manual.js';

const heading = (path) => `# ${basename(path)}\n\n\`${path}\`\n\n`;

function filePage(path) {
  if (isImage(path)) return `${heading(path)}![](${basename(path)})\n`;
  const language = /^\.(m?js|tsx?|json|ya?ml|css|html|sh)$/.exec(extname(path))?.[1] ?? 'text';
  const fence = '`'.repeat(8);
  return `${heading(path)}${fence}${language}\n${read(path).trimEnd()}\n${fence}\n`;
}

function folderPage(path) {
  const item = (file) => `- [\`${relative(path, file)}\`](${relative(dirname(path), file)})\n`;
  return (
    heading(path) +
    files
      .filter((file) => file.startsWith(`${path}/`))
      .map(item)
      .join('')
  );
}

/** The format of llmstxt.org. It links to unchanged copies of the files. */
function llmsText() {
  const item = ({ title, path, covers }) => `- [${title}](raw/${path})${covers ? `: ${covers}` : ''}\n`;
  const lists = sections.map(({ title, pages }) => `\n## ${title}\n\n${pages.map(item).join('')}`);
  return `# Kimberlite\n\n> ${JSON.parse(read('package.json')).description}\n${lists.join('')}`;
}

export function stage(directory) {
  const writePage = (source, text, settings) => {
    const file = join(directory, pageOf(source));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, `---\n${JSON.stringify({ source, ...settings })}\n---\n\n${text}`);
  };
  const unlisted = { search: false, prev: false, next: false, aside: false };
  rmSync(directory, { recursive: true, force: true });
  for (const path of folders) writePage(path, folderPage(path), unlisted);
  for (const path of files) {
    cpSync(join(root, path), join(directory, 'public/raw', path));
    const text = path.endsWith('.md') ? read(path).replace(/^<!--.*-->\n/gm, '') : filePage(path);
    writePage(path, text, path.endsWith('.md') && !text.startsWith('# Moved\n') ? {} : unlisted);
  }
  writeFileSync(join(directory, 'public/llms.txt'), llmsText());
  // Mermaid's own bundle saves compiling all its kinds of diagram in every build.
  cpSync(join(import.meta.dirname, 'node_modules/mermaid/dist/mermaid.min.js'), join(directory, 'public/mermaid.js'));
}
