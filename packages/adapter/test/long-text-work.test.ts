import { protocolVersion } from '@kimberlite/base';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { expect, test, vi } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

const command = (type, table, more) => ({ type, tenantId: 1, table, ...more });
const index = (name) => command('CreateIndex', 'posts', { index: name, search: ['text'] });
const post = (id) => command('Insert', 'posts', { row: { id, user: 1, text: '\ufdfa'.repeat(20_000) } });

function start(isIndexed: boolean) {
  const mayPause = vi.fn();
  const machine = createKernelStateMachine({ mayPause });
  let state = machine.initial();
  let op = 0;
  const apply = (...commands) => {
    const request = { client: 'c', session: 1, op: ++op, timestamp: op, version: protocolVersion };
    const applied = machine.apply(state, { ...request, body: encodeCommands(commands), checksum: String(op) });
    expect(decodeOutcomes(applied.reply).value.filter(({ ok }) => !ok)).toEqual([]);
    state = applied.state;
  };
  apply(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    command('CreateTable', 'users', { columns: { id: 'int' }, primaryKey: ['id'] }),
    command('CreateTable', 'posts', {
      columns: { id: 'int', user: 'int', text: 'text' },
      primaryKey: ['id'],
      references: { by: { columns: ['user'], table: 'users', onDelete: 'cascade' } },
    }),
    command('Insert', 'users', { row: { id: 1 } }),
    ...(isIndexed ? [index('words')] : []),
  );
  for (let id = 0; id < 30; id++) apply(post(id));
  // The first slice of a build grows with the number of rows.
  const rows = Array.from({ length: 1_024 }, (_, i) => ({ id: 30 + i, user: 1, text: '' }));
  if (!isIndexed) apply(command('InsertMany', 'posts', { rows }));
  return { apply, mayPause };
}

test.each([
  ['a DeleteWhere', command('DeleteWhere', 'posts', { where: { user: 1 } })],
  ['an UpdateWhere', command('UpdateWhere', 'posts', { where: { user: 1 }, set: { text: '' } })],
  ['a cascade', command('Delete', 'users', { key: { id: 1 } })],
  ['the start of several builds', ...['a', 'b', 'c', 'd'].map(index)],
])('%s over much text announces a pause, and short ops do not', (_, ...costly) => {
  const { apply, mayPause } = start(costly[0].type !== 'CreateIndex');
  expect(mayPause).not.toHaveBeenCalled();
  apply(...costly);
  expect(mayPause).toHaveBeenCalled();
});
