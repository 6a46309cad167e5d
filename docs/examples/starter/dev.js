// Runs `kimberlite dev` with this script's arguments, and serves the page with Vite.
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { createInterface } from 'node:readline';
import { pipeline } from 'node:stream';
import { parseArgs } from 'node:util';
import { createServer } from 'vite';

const { values } = parseArgs({ strict: false, options: { 'data-dir': { type: 'string', default: '.kimberlite' } } });
const port = Number(process.env.PORT ?? 5173);
const origin = `http://localhost:${port}`;

const flags = ['--functions', 'server/app.ts', '--tenant', '1', ...process.argv.slice(2)];
const cluster = spawn('kimberlite', ['dev', ...flags], {
  env: { ...process.env, KIMBERLITE_ALLOWED_ORIGINS: origin, BETTER_AUTH_URL: origin },
  stdio: ['ignore', 'pipe', 'inherit'],
  shell: process.platform === 'win32',
});
cluster.on('exit', (code) => process.exit(code ?? 1));
// Ctrl-C also reaches the cluster, so wait until it has stopped.
process.on('SIGINT', () => {});
process.on('exit', () => cluster.kill());

// The cluster prints its endpoints once it is ready. Its logs go to stderr.
const target = await new Promise((resolve) =>
  createInterface(cluster.stdout).on('line', (line) => {
    const [endpoint] = /wss?:\/\/[\d.:]+/.exec(line) ?? [];
    if (endpoint) resolve(endpoint.replace('ws', 'http'));
  }),
);

// Vite passes routes and the client's WebSocket on, so the page has one origin, and the browser need not trust the CA of --secure.
const agent = target.startsWith('https') && new https.Agent({ ca: readFileSync(`${values['data-dir']}/ca.pem`) });
const proxy = {
  '/api/': { target, agent },
  '^/(\\?|$)': { target, agent, ws: true, bypass: ({ headers, url }) => (headers.upgrade ? undefined : url) },
};
// Any other path that is not one of Vite's files may be a route's too. If the cluster does not know it, it is a page.
function tryRoute(request, response, next) {
  const { method, headers, originalUrl: path } = request;
  if (/^\/(\?|$)/.test(path) && method === 'GET') return next();
  const passed = (agent ? https : http).request(target, { agent, method, headers, path }, (answer) => {
    if (method === 'GET' && [404, 405].includes(answer.statusCode)) return answer.resume().on('end', next);
    pipeline(answer, response.writeHead(answer.statusCode, answer.headers), () => {});
  });
  request.pipe(passed).on('error', () => response.headersSent || next());
}
const plugins = [{ name: 'routes', configureServer: (vite) => () => vite.middlewares.use(tryRoute) }];
const server = { port, strictPort: true, proxy, hmr: { path: 'hmr' } };
await (await createServer({ root: 'web', clearScreen: false, server, plugins })).listen();
console.log(`\nOpen ${origin}/ in two tabs. Ctrl-C stops it.\n`);
