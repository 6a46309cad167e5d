import { bundledPage } from '../bundled-page.ts';

const body = `<div class="plain">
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
</div>`;

/**
 * Returns the HTML page that replays a data directory or backup in the browser, without uploading it. Its script
 * includes the kernel, replica and log reader.
 */
export const replayPage = (): string => bundledPage({ title: 'Kimberlite: replay', bundle: 'replay-page', body });
