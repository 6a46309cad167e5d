import { Readable } from 'node:stream';
import { setTimeout as after } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { connect } from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';

const toTheEnd = async (changes: AsyncIterable<unknown>): Promise<string> => {
  let count = 0;
  for await (const change of changes) count += change === undefined ? 0 : 1;
  return count === 0 ? 'ended' : 'changed';
};

// The watch's start position arrives in the same frame as the query's answer, and then the client is closed.
test.each(['the watch first', 'the query first'])(
  'closing the client ends a watch that is still starting: %s',
  async (order) => {
    const server = await OneNodeServer.start(await freePort());
    const db = await connect({ endpoints: [server.endpoint] });
    await db.createTenant({ tenantId: 1, name: 'one' });
    await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
    const table = db.tenant(1).table('t');
    const { connections } = server;
    const early = order === 'the watch first' ? toTheEnd(table.watch()) : null;
    const answer = table.query();
    const watched = early ?? toTheEnd(table.watch());
    await answer;
    await db.close();
    const end = await Promise.race([watched, after(5_000, 'goes on for ever')]);
    const dialled = server.connections - connections;
    await server.stop();
    expect({ end, dialled }).toEqual({ end: 'ended', dialled: 0 });
  },
);

// For example, a response stream to a browser that disconnects while nothing changes.
test.each([undefined, new Error('the browser has gone')])(
  'destroying a stream of changes ends its watch: %s',
  async (why) => {
    const server = await OneNodeServer.start(await freePort());
    const db = await connect({ endpoints: [server.endpoint] });
    await db.createTenant({ tenantId: 1, name: 'one' });
    await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
    const changes = Readable.from(db.tenant(1).table('t').watch());
    changes.on('error', () => undefined);
    changes.resume();
    await after(50);
    const closed = new Promise((resolve) => changes.once('close', () => resolve('closed')));
    changes.destroy(why);
    const end = await Promise.race([closed, after(2_000, 'waits for a change')]);
    await db.close();
    await server.stop();
    expect(end).toBe('closed');
  },
);

test('closing the client ends both loops over one watch', async () => {
  const server = await OneNodeServer.start(await freePort());
  const db = await connect({ endpoints: [server.endpoint] });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  const watch = db.tenant(1).table('t').watch();
  const both = Promise.all([toTheEnd(watch), toTheEnd(watch)]);
  await after(50);
  await db.close();
  const ends = await Promise.race([both, after(2_000, 'goes on for ever')]);
  await server.stop();
  expect(ends).toEqual(['ended', 'ended']);
});
