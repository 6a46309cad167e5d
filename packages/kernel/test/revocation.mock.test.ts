import { expect, test, vi } from 'vitest';
import {
  Auditor,
  beginRestore,
  decode,
  encode,
  finishRestore,
  heapGrowthBytes,
  isRevoked,
  recomputeStateHash,
  revocationGraceUs,
  type RevokeTokens,
  stateHash,
  validate,
} from '../src/index.ts';
import { Kernel } from './kernel.ts';
import { Copying, newSource, Side, valuesOf } from './move-copy/copying.ts';

vi.mock('../../language/src/limits/limits.ts', async (original) => ({
  ...(await original<object>()),
  revocationsKept: 3,
  revocationsMax: 10,
}));

const revoke = (fields: Omit<RevokeTokens, 'type'>): RevokeTokens => ({ type: 'RevokeTokens', ...fields });
const token = (tokenId: string | null, subject: string | null = null, issuedAtMs = 1) => ({
  tokenId,
  subject,
  issuedAtMs,
});
const listed = (kernel: Kernel, query = {}) => kernel.rows({ table: '$revocations', ...query });

function reload(kernel: Kernel): void {
  const decoded = decode(encode(kernel.state));
  if (!decoded.ok) throw new Error(decoded.error);
  expect(stateHash(decoded.value)).toBe(stateHash(kernel.state));
  expect(recomputeStateHash(decoded.value)).toBe(stateHash(kernel.state));
  expect(decoded.value.revocations.position).toBe(kernel.state.revocations.position);
  kernel.state = decoded.value;
}

test('an id covers one token and a subject covers those issued so far, also after a restore', () => {
  const kernel = new Kernel();
  const long = 'é'.repeat(128);
  kernel.run(revoke({ tokenId: 'a' }), revoke({ subject: long }));
  reload(kernel);
  const state = finishRestore(beginRestore(kernel.state, 'c'.repeat(32)), 5);
  const tokens = [token('a', null, 9), token('b', long), token('b', long, 2), token(long, 'a'), token(null)];
  expect(tokens.map((each) => isRevoked(state, each))).toEqual([true, true, false, false, false]);
  expect(listed(kernel, { where: { kind: 'subject', value: long } })).toEqual([
    { kind: 'subject', value: long, revokedAt: 1_000, expiresAt: null },
  ]);
});

test('repeating a revocation never shortens it', () => {
  const kernel = new Kernel();
  const expiries = [{ expiresAt: 7 }, { expiresAt: 5 }, { expiresAt: 9 }, {}, { expiresAt: 11 }].map((expiry) => {
    kernel.timestamp += 1_000;
    kernel.run(revoke({ subject: 's', ...expiry }));
    return listed(kernel)[0]?.['expiresAt'];
  });
  expect(expiries).toEqual([7, 7, 9, null, null]);
  expect(isRevoked(kernel.state, token(null, 's', 6))).toBe(true);
});

test('a full list is pruned after the grace period, a few entries at a time, and a short one never', () => {
  const kernel = new Kernel();
  kernel.run(...Array.from({ length: 10 }, (_, i) => revoke({ tokenId: `${i}`, expiresAt: 1 })));
  kernel.timestamp += revocationGraceUs;
  expect(kernel.error(revoke({ tokenId: 'new' })).message).toContain('limit of 10 revocations');
  expect(kernel.run(revoke({ tokenId: '0' })).ok).toBe(true);
  kernel.timestamp += 1;
  const sizes = [1, 2, 3, 4].map(() => {
    reload(kernel);
    kernel.run(revoke({ tokenId: 'new' }));
    return listed(kernel).length;
  });
  expect(sizes).toEqual([7, 3, 3, 3]);
  expect(listed(kernel).map(({ value }) => value)).toEqual(['0', '9', 'new']);
});

test('expired revocations do not keep a tenant from moving', () => {
  const [source, target] = [newSource(), new Side()];
  for (let i = 0; i < 8; i++) {
    source.do('RevokeTokens', { tokenId: `source ${i}`, ...(i > 0 && { expiresAt: 1 }) });
    target.do('RevokeTokens', { tokenId: `target ${i}`, expiresAt: 1 });
  }
  target.timestamp += 2 * revocationGraceUs;
  new Copying(source, target).finish();
  expect(valuesOf(target.state.revocations.entries).length).toBe(3);
  expect(isRevoked(target.state, token('source 0'))).toBe(true);
});

test('the subjects of many arriving tenants share their entries before the list fills', () => {
  const [source, target] = [newSource(), new Side()];
  for (const subject of ['a', 'b']) source.do('RevokeTokens', { subject });
  for (let forTenant = 2; forTenant < 6; forTenant++) target.do('RevokeTokens', { subject: 'a', forTenant });
  new Copying(source, target).finish();
  const scopes = valuesOf(target.state.revocations.entries).map(({ cells }) => cells[1].split('/')[1]);
  expect(scopes.sort()).toEqual(['1', '2', '3', '4', '5', 'all']);
  const next = new Side();
  new Copying(target, next).finish();
  for (const { state } of [target, next])
    for (const subject of ['a', 'b']) expect(isRevoked(state, { ...token(null, subject), tenantId: 1 })).toBe(true);
});

test("a subject's entry for all tenants replaces those of single tenants that it covers", () => {
  const [source, target] = [newSource(), new Side()];
  for (let forTenant = 2; forTenant < 7; forTenant++) target.do('RevokeTokens', { subject: 'a', forTenant });
  for (let i = 0; i < 9; i++) source.do('RevokeTokens', { subject: 'a' });
  new Copying(source, target).finish();
  expect(valuesOf(target.state.revocations.entries).map(({ cells }) => cells[1].split('/')[1])).toEqual(['all']);
  expect(isRevoked(target.state, { ...token(null, 'a'), tenantId: 2 })).toBe(true);
});

test('a full budget or heap does not prevent a revocation', () => {
  const kernel = new Kernel();
  const command = revoke({ tokenId: 'a', idempotencyId: 'once' });
  expect(kernel.run({ type: 'SetBudget', budgetBytes: 1 }, command).ok).toBe(true);
  expect(heapGrowthBytes(kernel.state, command)).toBe(0);
});

test('the audit finds a damaged revocation', () => {
  const kernel = new Kernel();
  kernel.run(revoke({ subject: 's' }));
  expect(new Auditor().next(kernel.state).type).toBe('whole');
  Object.assign(kernel.state.revocations.entries.ascend().value.cells, { 2: 0 });
  expect(new Auditor().next(kernel.state)).toEqual({ type: 'damaged', where: 'a token revocation' });
});

test.each([
  [{}, ''],
  [{ tokenId: 'a', subject: 'b' }, ''],
  [{ tokenId: '' }, 'tokenId'],
  [{ tokenId: '\ud800' }, 'tokenId'],
  [{ subject: 'é'.repeat(129) }, 'subject'],
  [{ subject: 's', expiresAt: -1 }, 'expiresAt'],
])('invalid revocation %#', (fields, path) => {
  expect(validate(revoke(fields))).toMatchObject({ error: { code: 'InvalidCommand', path } });
});
