// Throughput with TLS and tokens, against plain text, on three nodes.
//
//   npm run bench -- secure [--rounds 3] [--seconds 5] [--levels 1,100,1000] [--json]
//
// Both clusters run throughout and are loaded in turn, in alternating order. The result is the median of the rounds' ratios.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { median, readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const options = readArguments({ rounds: 3, seconds: 5, levels: '1,100,1000', basePort: 31_001, json: false });
const directory = mkdtempSync(join(tmpdir(), 'kimberlite-secure-'));
const children = [];

/** Returns the flags that connect to the new cluster. */
async function start(isSecure) {
  const data = join(directory, isSecure ? 'secure' : 'plain');
  const port = options.basePort + (isSecure ? 30 : 0);
  const flags = ['--data-dir', data, '--base-port', port, ...(isSecure ? ['--secure'] : [])];
  const child = spawn(process.execPath, [shipped, 'dev', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  children.push({ child, exited });
  await new Promise((resolve, reject) => {
    child.stdout.on('data', (text) => text.includes('Ctrl-C stops it') && resolve());
    exited.then(() => reject(new Error('the cluster did not start')));
  });
  if (!isSecure) return ['--endpoints', `ws://127.0.0.1:${port}`];
  return [
    '--endpoints',
    `wss://127.0.0.1:${port}`,
    '--ca',
    join(data, 'ca.pem'),
    '--token-file',
    join(data, 'admin.token'),
  ];
}

function opsPerSecond(cluster, mode, clients) {
  const flags = ['--mode', mode, '--clients', clients, '--seconds', options.seconds, '--json', ...cluster];
  const { status, stdout, stderr } = spawnSync(process.execPath, [shipped, 'bench', ...flags], { encoding: 'utf8' });
  if (status !== 0) throw new Error(stdout + stderr);
  return JSON.parse(stdout).opsPerSecond;
}

try {
  const clusters = { plain: await start(false), secure: await start(true) };
  const report = [];
  for (const mode of ['write', 'read']) {
    for (const cluster of Object.values(clusters)) opsPerSecond(cluster, mode, 100);
    for (const clients of options.levels.split(',')) {
      const rounds = Array.from({ length: options.rounds }, (_, round) => {
        const order = round % 2 === 0 ? ['plain', 'secure'] : ['secure', 'plain'];
        return Object.fromEntries(order.map((name) => [name, opsPerSecond(clusters[name], mode, clients)]));
      });
      const rate = (name) => `${name} ${Math.round(median(rounds.map((round) => round[name])))}/s`;
      const ratios = rounds.map(({ plain, secure }) => secure / plain);
      const each = ratios.map((ratio) => ratio.toFixed(2)).join(' ');
      report.push({ mode, clients: Number(clients), ratio: median(ratios), ratios });
      if (options.json) continue;
      console.log(
        `${mode}, ${clients} callers: ${rate('plain')}, ${rate('secure')}, ratio ${median(ratios).toFixed(2)} (${each})`,
      );
    }
  }
  if (options.json) console.log(JSON.stringify(report));
} finally {
  for (const { child } of children) child.kill();
  await Promise.all(children.map(({ exited }) => exited));
  rmSync(directory, { recursive: true, force: true });
}
