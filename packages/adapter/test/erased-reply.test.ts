import { clientId, op, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import { type CommandInput, encode, type KernelState, recomputeStateHash } from '@kimberlite/kernel';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';
import { eraseReply, restoreReply } from '../src/state-machine/stored-reply.ts';

const machine = createKernelStateMachine();

function apply(state: KernelState, version: number, commands: readonly CommandInput[]) {
  const body = encodeCommands(commands);
  const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
  return machine.apply(state, { ...from, op: op(state.op + 1), timestamp: timestamp(state.op + 1), body, version });
}

const duplicateRow = (tenantId: number, id: string): readonly CommandInput[] => [
  { type: 'CreateTenant', tenantId, name: id },
  { type: 'CreateTable', tenantId, table: id, columns: { id: 'text' }, primaryKey: ['id'] },
  { type: 'Insert', tenantId, table: id, row: { id }, idempotencyId: id },
  { type: 'Insert', tenantId, table: id, row: { id } },
];

test.each([1, 2])(
  'outcomes stored in version %i lose the values of a deleted tenant and keep their verdicts',
  (version) => {
    const again = { type: 'CreateTenant', tenantId: 1, name: 'other', idempotencyId: 'again' } as const;
    const first = apply(machine.initial(), version, [
      ...duplicateRow(1, 'secret'),
      ...duplicateRow(2, 'kept'),
      { type: 'DropTable', tenantId: 1, table: 'secret', idempotencyId: 'secret' },
      { type: 'Query', tenantId: 1, table: 'secret' },
      again,
    ]);
    const { state } = apply(first.state, 2, [{ type: 'DeleteTenant', tenantId: 1 }, ...duplicateRow(1, 'reused')]);
    const erased = eraseReply(state, first.storedReply ?? first.reply);
    expect(Buffer.concat([erased, ...encode(state)]).includes('secret')).toBe(false);
    expect(recomputeStateHash(state)).toBe(machine.stateHash(state));
    expect(eraseReply(state, erased)).toBe(erased);
    const written = [{ ok: true }, { ok: true }, { ok: true }];
    const exists = { position: 11, error: { code: 'TenantAlreadyExists' } };
    expect(decodeOutcomes(restoreReply(erased))).toMatchObject({
      value: [
        ...written,
        { error: { code: 'DuplicateKey', retryable: false, table: '' } },
        ...written,
        { error: { code: 'DuplicateKey', key: { id: 'kept' } } },
        { error: { code: 'DuplicateIdempotencyId' } },
        { error: { code: 'StateTransitionFailed', retryable: true } },
        exists,
      ],
    });
    expect(decodeOutcomes(apply(state, 2, [again]).reply)).toMatchObject({ value: [exists] });
  },
);
