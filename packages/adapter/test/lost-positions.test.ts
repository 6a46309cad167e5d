import { type ClientId, op, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import { type CommandInput, type KernelState, refounded } from '@kimberlite/kernel';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

const machine = createKernelStateMachine();
const sender = { client: '1'.repeat(32) as ClientId, session: sessionNumber(1) };

function apply(state: KernelState, version: number, ...commands: CommandInput[]) {
  const body = encodeCommands(commands);
  const when = { op: op(state.op + 1), timestamp: timestamp(state.timestamp + 1), version };
  return machine.apply(state, { ...sender, ...when, checksum: sha256Hasher(body), body });
}

test('a Query in the log refuses a lost position only from protocol version 2 on', () => {
  const table = { tenantId: 1, table: 't' };
  const { state } = apply(
    machine.initial(),
    1,
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int' }, primaryKey: ['id'] },
  );
  const ask = (version: number) =>
    decodeOutcomes(apply(refounded(state), version, { type: 'Query', ...table, at: { position: 9 } }).reply);
  expect(ask(1)).toMatchObject({ value: [{ ok: true }] });
  expect(ask(2)).toMatchObject({ value: [{ error: { code: 'PositionUnavailable' } }] });
});
