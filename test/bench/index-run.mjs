// One node of the `index` load in cache.mjs. For each round that its parent sends, it builds an index, checks it and drops it.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { on } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds, memoryMiB } from '../e2e/fuzz/processes.mjs';
import { checkpoint, createFilledTable, patient } from './large-table.mjs';
import { startKimberlite, untilNewestProtocol } from './servers.mjs';

const options = JSON.parse(process.argv[2]);
const messages = on(process, 'message');
// The node stops on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

const pollMs = 50;
const settings = { cacheBytes: options.cacheMib * 2 ** 20 };
const { cluster, connect, pause, resume } = await startKimberlite({ ...options, nodes: 1, settings });
await untilNewestProtocol(cluster);
const db = await connect();
await createFilledTable(db, options.rows, () => ({ text: randomUUID() }));
await checkpoint(db, cluster);

const index = { tenantId: 1, index: 'by_text' };
const progress = async () => (await db.query({ tenantId: 1, table: '$indexes' }, patient)).rows[0];
while (!(await messages.next()).done) {
  await resume();
  const pid = cluster.pid(0);
  const [beganMs, spent] = [performance.now(), cpuSeconds(pid)];
  await db.exec({ type: 'CreateIndex', ...index, table: 't', columns: ['text'], unique: options.unique }, patient);
  while ((await progress()).state === 'building') await sleep(pollMs);
  await checkpoint(db, cluster);
  const figures = { seconds: (performance.now() - beganMs) / 1000, cpuSeconds: cpuSeconds(pid) - spent };
  const { state, entries } = await progress();
  assert.deepEqual([state, entries], ['ready', options.rows]);
  await db.exec({ type: 'DropIndex', ...index }, patient);
  await checkpoint(db, cluster);
  pause();
  process.send({ ...figures, perSecond: 1 / figures.cpuSeconds, peakMiB: memoryMiB(pid).peak });
}
