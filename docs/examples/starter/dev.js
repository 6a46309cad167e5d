// Serves the page with Vite, and runs `kimberlite dev` with this script's arguments.
import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';
import { createServer } from 'vite';

const { values } = parseArgs({ strict: false, options: { 'base-port': { type: 'string', default: '7001' } } });
process.env.VITE_ENDPOINTS = `ws://127.0.0.1:${values['base-port']}`;
const vite = await createServer({ root: 'web', clearScreen: false, server: { port: process.env.PORT } });
await vite.listen();
const { origin } = new URL(vite.resolvedUrls.local[0]);

const flags = ['--functions', 'server/app.ts', '--tenant', '1', ...process.argv.slice(2)];
const cluster = spawn('kimberlite', ['dev', ...flags], {
  env: { ...process.env, KIMBERLITE_ALLOWED_ORIGINS: origin },
  stdio: ['ignore', 'pipe', 'inherit'],
  shell: process.platform === 'win32',
});
// The cluster writes to stdout once it is ready, and its logs to stderr.
cluster.stdout.once('data', () => console.log(`\nOpen ${origin}/ in two tabs. Ctrl-C stops it.\n`));
cluster.on('exit', (code) => process.exit(code ?? 1));
// Ctrl-C also reaches the cluster, so wait until it has stopped.
process.on('SIGINT', () => {});
process.on('exit', () => cluster.kill());
