import { expect, test } from 'vitest';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { encodeCommand, encodeShapedCommand, joinCommands } from '@kimberlite/wire/client';
import { createKernelStateMachine } from '../src/index.ts';

const at = { tenantId: 1, table: 't' } as const;
const insert = (id: number) => ({ type: 'Insert', ...at, row: { id: 1 }, types: { t: { id } } }) as const;

function outcomeOf(command: Uint8Array, version: number): string {
  const machine = createKernelStateMachine();
  const request = { client: 'c', checksum: '', timestamp: 1, session: 1, version };
  const body = encodeCommands([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int' }, primaryKey: ['id'] },
  ]);
  const { state } = machine.apply(machine.initial(), { ...request, op: 1, body });
  const [outcome] = decodeOutcomes(
    machine.apply(state, { ...request, op: 2, body: joinCommands([command]) }).reply,
  ).value;
  return outcome.ok ? 'ok' : outcome.error.code;
}

test.each([
  ['MessagePack', encodeCommand],
  ['shaped', encodeShapedCommand],
])('a %s call carries types only from protocol version 4, and only as a whole', (_, encode) => {
  const encoded = (command: object): Uint8Array => new Uint8Array(encode(command));
  expect([
    outcomeOf(encoded(insert(1)), 3),
    outcomeOf(encoded(insert(1)), 4),
    outcomeOf(encoded(insert(2)), 4),
  ]).toEqual(['InvalidCommand', 'ok', 'TypeMismatch']);
  const nested = { type: 'Transaction', tenantId: 1, commands: [insert(2)] };
  expect(outcomeOf(new Uint8Array(encode(nested) ?? encodeCommand(nested)), 4)).toBe('InvalidCommand');
});
