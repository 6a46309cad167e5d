import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { directoryForTest } from '../../support/files.ts';
import { until } from '../../support/wait.ts';

const mebibyte = 2 ** 20;
const fileBytes = 6 * mebibyte;

const source = `import { readFile } from 'node:fs/promises';
import { defineFunctions, route } from 'kimberlite/functions';
const waiting = [];
const file = async () => new Response(await readFile(new URL('file', import.meta.url)));
const wait = () => new Promise((resolve) => waiting.push(resolve));
const buffer = () => new Response(Buffer.alloc(${fileBytes}, 1));
const makers = [
  buffer,
  () => new Response(buffer().body),
  () => new Response('x'.repeat(${fileBytes})),
  () => Response.json('x'.repeat(${fileBytes} - 2)),
];
let made = 0;
// Together, these keep the process from its event loop for longer than the node lets it be silent.
function slowly() {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
  return buffer();
}
export default defineFunctions({
  about: route('GET /about', () => Response.json({ pid: process.pid, waiting: waiting.length })),
  file: route('GET /file', file),
  poll: route('GET /poll', () => wait().then(file)),
  late: route('GET /late', () => wait().then(slowly), { timeoutMs: 120_000 }),
  together: route('GET /together', () => wait().then(makers[made++ % makers.length])),
  release: route('GET /release', () => Response.json(waiting.splice(0).map((resolve) => resolve()).length)),
  wake: route('GET /wake', () => Response.json(waiting.splice(0).map((resolve) => setTimeout(resolve)).length)),
}, { edition: '0.6' });`;

async function start() {
  const functions = join(directoryForTest(), 'app.mjs');
  writeFileSync(functions, source);
  writeFileSync(join(functions, '../file'), Buffer.alloc(fileBytes, 1));
  const cluster = await clusterForTest({ nodes: 1, settings: { functions, actionMemoryBytes: 320 * mebibyte } });
  const open = async (path) =>
    (await once(get(cluster.member(0).endpoint.replace('ws', 'http') + path), 'response'))[0];
  const about = async () => json(await open('/about'));
  const burst = (path, length) => Promise.all(Array.from({ length }, () => open(path)));
  const sizeOf = (response) => response.reduce((sum, { length }) => sum + length, 0);
  const sizesOf = async (responses) => [...new Set(await Promise.all(responses.map(sizeOf)))];
  const { pid } = await about();
  return { open, about, burst, sizesOf, pid };
}

test('unread responses beyond the memory of their process arrive in full', async () => {
  const { open, about, burst, sizesOf, pid } = await start();

  // No download is read before all have begun.
  expect(await sizesOf(await burst('/file', 20))).toEqual([fileBytes]);

  // These have all begun before the first shows its size.
  const polls = burst('/poll', 60);
  await until('all polls have begun', async () => (await about()).waiting === 60);
  await json(await open('/wake'));
  expect([await sizesOf(await polls), (await about()).pid]).toEqual([[fileBytes], pid]);
});

test.each([
  ['on timers', '/late', '/wake'],
  ['in one run of microtasks', '/together', '/release'],
])('the process outlives handlers that wake %s and return large bodies', async (_, path, wake) => {
  const { open, about, burst, sizesOf, pid } = await start();
  const pending = burst(path, 60);
  await until('all handlers have begun', async () => (await about()).waiting === 60);
  await json(await open(wake));
  const responses = await pending;
  // Reading them all would take long. The last ones are on disk.
  for (const response of responses.slice(0, -8)) response.destroy();
  expect([await sizesOf(responses.slice(-8)), (await about()).pid]).toEqual([[fileBytes], pid]);
  expect(new Set(responses.map(({ headers }) => Number(headers['content-length'])))).toEqual(new Set([fileBytes]));
});
