import { type Caller, clientId, op, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

const machine = createKernelStateMachine();
const body = encodeCommands([
  { type: 'RevokeTokens', tokenId: 'a', idempotencyId: 'x' },
  { type: 'Query', tenantId: 0, table: '$revocations' },
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
]);

function apply(version: number, role: string) {
  const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
  if (role === 'primary') expect(machine.admit(body, from.checksum).ok).toBe(true);
  return machine.apply(machine.initial(), { ...from, op: op(1), timestamp: timestamp(1), body, version });
}

test.each(['primary', 'backup'])('in version 1, a %s stores what release 7291178 stores', (role) => {
  const { reply, storedReply = reply, state } = apply(1, role);
  expect([sha256Hasher(storedReply), machine.stateHash(state)]).toEqual([
    '7866eccb4ffb4b2789a9c9a59b0b2267',
    'cd5ab9caab98ffb6b0b243be555eb3b0',
  ]);
});

test('in version 1, the client is told to upgrade, and its other commands succeed', () => {
  const refused = { error: { message: expect.stringContaining('needs protocol version 2'), neededRelease: '0.2.0' } };
  expect(decodeOutcomes(apply(1, 'primary').reply)).toMatchObject({ value: [refused, refused, { ok: true }] });
});

test.each(['primary', 'backup'])('in version 2, the access policy of a %s sees the revocation', (role) => {
  const { state } = apply(2, role);
  const { isRevoked, revocationsVersion } = machine.access;
  expect(isRevoked(state, { tokenId: 'a', subject: null } as Caller)).toBe(true);
  expect(revocationsVersion(state)).not.toBe(revocationsVersion(machine.initial()));
});

test('a sign-out that needs a newer version is reported as not run if its request was halted', () => {
  const body = encodeCommands([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'SignOut', tenantId: 1, sessions: ['a'], ttlMs: 1000 },
  ]);
  const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
  expect(machine.admit(body, from.checksum).ok).toBe(true);
  const request = { ...from, op: op(1), timestamp: timestamp(1), body, version: 4, isHalted: true };
  const notRun = { error: { code: 'QuotaExceeded', scope: 'batch' } };
  expect(decodeOutcomes(machine.apply(machine.initial(), request).reply)).toMatchObject({ value: [notRun, notRun] });
});
