import { existsSync, readFileSync } from 'node:fs';
import { style } from '../style.ts';

/**
 * Returns the HTML page that replays a data directory or backup in the browser, without uploading it.
 * `bin/build-replay.js` bundles its script, which includes the kernel, replica and log reader.
 */
export function replayPage(): string {
  const file = new URL('../../dist/replay-page.js', import.meta.url);
  // Compiled without the last step of the build: a node works all the same.
  if (!existsSync(file))
    return '<!doctype html><title>Kimberlite</title><p>This page needs <code>npm run build</code>.';
  const script = readFileSync(file, 'utf8');
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Kimberlite: replay</title>
<link rel="icon" href="data:,">
<style>${style}</style>
</head>
<body>
<header>
<h1>Replay a log</h1>
<p id="verdict" role="status" aria-live="polite">Choose a node's data directory, or a backup. It is read in this tab and is not uploaded.</p>
</header>
<main>
<p><label>Directory <input id="directory" type="file" webkitdirectory multiple></label></p>
<p><label>State hash to compare with <input id="expected" size="36" placeholder="from kimberlite status" spellcheck="false"></label></p>
<progress id="progress" max="1" value="0" hidden></progress>
<table>
<caption>Replay result</caption>
<tbody id="facts"></tbody>
</table>
</main>
<footer class="quiet"><a href="/">cluster</a></footer>
<script>${script.replaceAll('</script', '<\\/script')}</script>
</body>
</html>
`;
}
