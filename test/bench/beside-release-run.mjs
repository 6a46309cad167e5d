// The client of one build in beside-release.mjs. It measures each load that its parent sends. A failed call ends the process.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { on } from 'node:events';
import { closedLoop } from './closed-loop.mjs';
import { range, startKimberlite } from './servers.mjs';

const options = JSON.parse(process.argv[2]);
const messages = on(process, 'message');
// The nodes stop on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

const keys = 10_000;
const value = new Uint8Array(randomBytes(256));

const { connect } = await startKimberlite(options);
const clients = await Promise.all(range(options.connections).map(connect));
await clients[0].createTenant({ tenantId: 1, name: 'bench' });
await clients[0].tenant(1).createTable('load', { columns: { id: 'int', value: 'bytes' }, primaryKey: ['id'] });
const tables = clients.map((db) => db.tenant(1).table('load'));
const tableOf = (lane) => tables[lane % tables.length];
await Promise.all(range(keys).map((id) => tableOf(id).upsert({ id, value })));

/** Multipliers that are coprime to the number of keys scatter them. */
const idOf = (lane, step) => (lane * 7919 + step * 104_729) % keys;
const calls = {
  read: (lane, step) => tableOf(lane).get({ id: idOf(lane, step) }),
  write: (lane, step) => tableOf(lane).upsert({ id: idOf(lane, step), value }),
};
for await (const [load] of messages) {
  assert.ok(Object.hasOwn(calls, load.mode), `unknown mode ${load.mode}; known: ${Object.keys(calls)}`);
  process.send(await closedLoop(calls[load.mode], load));
}
