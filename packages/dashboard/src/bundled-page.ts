import { existsSync, readFileSync } from 'node:fs';

interface PageParts {
  readonly title: string;
  /** The name of the script and the style sheet that `bin/build-pages.js` wrote. */
  readonly bundle: string;
  readonly body: string;
}

/** Returns an HTML page with its script and style sheet inline. */
export function bundledPage({ title, bundle, body }: PageParts): string {
  const script = new URL(`../dist/${bundle}.js`, import.meta.url);
  const style = new URL(`../dist/${bundle}.css`, import.meta.url);
  // Serve a placeholder if the page has not been bundled, so that a node compiled with `tsc` alone still works.
  if (!existsSync(script) || !existsSync(style)) {
    return '<!doctype html><title>Kimberlite</title><p>This page needs <code>npm run build</code>.';
  }
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
<link rel="icon" href="data:,">
<style>${readFileSync(style, 'utf8')}</style>
</head>
<body>
${body}
<script>${readFileSync(script, 'utf8').replaceAll('</script', '<\\/script')}</script>
</body>
</html>
`;
}
