import { script } from './script.ts';
import { style } from './style.ts';

/**
 * The self-contained HTML page that a node serves at `/`. It polls that node's `/status`, then the admin ports of
 * the other members listed there.
 */
export const dashboardPage: string = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Kimberlite</title>
<link rel="icon" href="data:,">
<style>${style}</style>
</head>
<body>
<header>
<h1>Kimberlite</h1>
<p id="summary" role="status" aria-live="polite">Loading status…</p>
</header>
<main>
<form id="login" hidden>
<label for="token">Access token</label>
<input id="token" type="password" autocomplete="off" aria-describedby="token-help" required>
<button>Sign in</button>
<p id="token-help" class="quiet">Paste a token that can read all tenants, from <code>kimberlite token create</code>. It is kept until you close this tab.</p>
</form>
<div id="status">
<ul id="warnings" aria-label="Warnings"></ul>
<table class="cards">
<caption>Replicas of cluster <code id="cluster">…</code></caption>
<thead>
<tr>
<th scope="col">Replica</th><th scope="col">Role</th><th scope="col">Status</th><th scope="col">Reaches</th><th scope="col">View</th>
<th scope="col">Op</th><th scope="col">Commit</th><th scope="col">Behind</th><th scope="col">State hash</th>
<th scope="col">Clock</th><th scope="col">Disk</th><th scope="col">Version</th>
</tr>
</thead>
<tbody id="replicas"></tbody>
</table>
<p id="seen" class="quiet"></p>
<button id="sign-out" hidden>Sign out</button>
</div>
<noscript><p>This page needs JavaScript. Without it, see <a href="/status">/status</a>.</p></noscript>
</main>
<footer class="quiet">
<a href="/status">status</a> <a href="/metrics">metrics</a> <a href="/readyz">readyz</a> <a href="/replay">replay a log</a>
</footer>
<script>${script}</script>
</body>
</html>
`;
