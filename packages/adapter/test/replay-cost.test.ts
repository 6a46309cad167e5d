import { protocolVersion } from '@kimberlite/base';
import { systemClient } from '@kimberlite/vsr';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

const jobs = { tenantId: 1, table: 'jobs' };
const missing = { state: 'ready' };

/** What the command and the background work that it starts count for a replay, on a table of this many rows. */
function replayUsOn(rows: number, command: object): number {
  const machine = createKernelStateMachine();
  let [state, op] = [machine.initial(), 0];
  const apply = (body: Uint8Array, client = '1'.repeat(32)): number => {
    const request = { op: ++op, timestamp: op, client, session: 1, checksum: '0'.repeat(32), version: protocolVersion };
    const applied = machine.apply(state, { body, ...request });
    expect(decodeOutcomes(applied.reply).value[0]).toMatchObject({ ok: true });
    state = applied.state;
    return applied.replayUs;
  };
  const run = (each: object): number => apply(encodeCommands([each]));
  run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  run({ type: 'CreateTable', ...jobs, columns: { id: 'int', state: 'text' }, primaryKey: ['id'] });
  run({ type: 'InsertMany', ...jobs, rows: Array.from({ length: rows }, (_, id) => ({ id, state: 'done' })) });
  let replayUs = run(command);
  for (let body = machine.unfinished(state); body !== null; body = machine.unfinished(state))
    replayUs += apply(body, systemClient);
  return replayUs;
}

const sweep = { type: 'UpdateWhere', ...jobs, where: missing, set: { state: 'running' }, limit: 1 };

test.each([
  ['an update that finds no row', sweep],
  ['a delete that finds no row', { type: 'DeleteWhere', ...jobs, where: missing }],
  ['a transaction with such an update', { type: 'Transaction', tenantId: 1, commands: [sweep] }],
  ['a query in the log', { type: 'Query', query: { ...jobs, where: missing } }],
  ['a new check', { type: 'AlterTable', ...jobs, addChecks: { known: { state: { ne: 'lost' } } } }],
])('%s changes almost nothing, and counts for the rows that it examines', (_, command) => {
  expect(replayUsOn(4_000, command)).toBeGreaterThan(8 * replayUsOn(10, command));
});

test('a write by key counts the same on any table', () => {
  const update = { type: 'Update', ...jobs, key: { id: 1 }, set: missing };
  expect(replayUsOn(4_000, update)).toBe(replayUsOn(10, update));
});
