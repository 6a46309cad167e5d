import { encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { hasher } from '../../log/test/harness.ts';
import { decodeSystemOp } from '../../vsr/src/protocol/system-op.ts';
import { fitOp } from '../../vsr/src/space/fit-op.ts';
import { checkpointBytes } from '../../vsr/src/space/state.ts';
import { Hosts } from './hosts.ts';

const at = (table) => ({ tenantId: 1, table });
const insert = (table, length, text = '') => ({
  type: 'InsertMany',
  ...at(table),
  rows: Array.from({ length }, (_, id) => ({ id, text })),
});

function requestOf(...commands) {
  const body = encodeCommands(commands);
  return { client: 'a'.repeat(32), session: 1, number: 2, floor: 2, checksum: hasher(body), body };
}

test('while space is being freed, a write goes ahead without the build slice that does not fit, and none is cut short', () => {
  const hosts = new Hosts({ count: 1 });
  const columns = { id: 'int', text: 'text' };
  hosts.send([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    ...['large', 'small'].map((table) => ({ type: 'CreateTable', ...at(table), columns, primaryKey: ['id'] })),
    insert('large', 2_048, 'x'.repeat(300)),
  ]);
  hosts.run(100);
  const idle = hosts.host().inspect();
  const { timestamp } = idle.state;
  // These earn all but four rows of a slice.
  const index = { type: 'CreateIndex', ...at('large'), index: 'by_text', columns: ['text'] };
  const begin = { ...requestOf(index, insert('small', 254)), op: idle.head + 1, timestamp, version: 5 };
  const replica = { ...idle, state: idle.machine.apply(idle.state, begin).state };
  const fit = (command) => {
    const space = { ...idle.space, outlook: 'freeing', limitBytes: checkpointBytes(replica) + 150_000 };
    const { count, logged } = fitOp({ ...replica, space }, timestamp, [requestOf(command)]);
    return { count, limit: logged.length > 1 ? decodeSystemOp(logged[0].body).rowsMax : null };
  };
  const write = { type: 'Insert', ...at('small'), row: { id: -1, text: '' } };
  expect(fit(write)).toEqual({ count: 1, limit: 2 ** 32 - 1 });
  const update = { type: 'UpdateWhere', ...at('large'), where: { id: { gte: 0 } }, set: { text: 'y'.repeat(900) } };
  expect(fit(update)).toEqual({ count: 0, limit: null });
});
