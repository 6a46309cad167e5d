// Bundles the script and the style sheet of each page, from the compiler's output.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const here = (path) => fileURLToPath(new URL(path, import.meta.url));

/** A served page is a copy of these libraries, so it carries their licences. */
const licences = (names) =>
  names.map((name) => `/*! ${name}\n${readFileSync(here(`../node_modules/${name}/LICENSE`), 'utf8')}*/`).join('\n');

const bundle = (entry, output, banner = '') =>
  build({
    entryPoints: [here(`../${entry}`)],
    outfile: here(`../dist/${output}`),
    bundle: true,
    minify: true,
    format: 'iife',
    target: ['es2023', 'chrome111', 'firefox113', 'safari16.4'],
    charset: 'utf8',
    logLevel: 'warning',
    banner: { js: banner },
  });

await Promise.all([
  bundle('dist/app/shell/main.js', 'dashboard-page.js', licences(['preact', 'uplot'])),
  bundle('src/styles/dashboard.css', 'dashboard-page.css'),
  bundle('dist/replay/script.js', 'replay-page.js'),
  bundle('src/styles/base.css', 'replay-page.css'),
]);
