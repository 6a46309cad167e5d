import { expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../../testing/src/index.ts';
import { compareNodes } from '../src/move/checks.ts';
import { warnOfSignOut } from '../src/move/preflight.ts';
import { revocationProblems } from '../src/move/revocations-check.ts';

const node = {
  replica: 0,
  authorities: ['ca'],
  root: 'ca',
  authMode: 'require',
  tokenKeys: ['key'],
  signingKey: 'key',
  audience: 'app',
  provider: { authIssuer: 'i', authRoles: 'r' },
  isPublic: true,
  origins: ['https://app.example'],
  functionsHash: 'f',
  budgetFreeBytes: 100,
  diskSpareBytes: 200,
  leadMs: [0, 10],
};

test.each([
  [{}],
  [{ tokenKeys: ['own', 'key'], diskSpareBytes: null }],
  // A slow answer is no evidence of a wrong clock.
  [{ leadMs: [-3000, 3000] }],
])('a target with %j passes', (change) => {
  expect(compareNodes([node], [{ ...node, ...change }], 100)).toEqual([]);
});

test.each([
  [{ root: 'other' }, 'ca', 'rotate ca --fleet'],
  [{ authMode: 'allow' }, 'tokens', 'authMode'],
  [{ tokenKeys: ['other'] }, 'tokens', 'authKeys'],
  [{ audience: null }, 'tokens', 'authAudience'],
  [{ provider: null }, 'tokens', 'authIssuer'],
  [{ provider: { authIssuer: 'i', authRoles: 'other' } }, 'tokens', 'in authRoles.'],
  [{ signingKey: null }, 'tokens', 'authSigningKey'],
  [{ signingKey: 'other' }, 'tokens', 'source would refuse'],
  [{ isPublic: false }, 'visitors', 'Only the source'],
  [{ origins: [] }, 'origins', 'https://app.example'],
  [{ functionsHash: undefined }, 'functions', 'absent on the target'],
  [{ budgetFreeBytes: 99 }, 'space', 'SetBudget'],
  [{ diskSpareBytes: 199 }, 'space', 'volume'],
  [{ leadMs: [-520, -501] }, 'clock', 'behind'],
  [{ leadMs: [511, 520] }, 'clock', 'ahead'],
])('one target node with %j fails the check %s, once', (change, check, text) => {
  expect(compareNodes([node, node], [node, { ...node, ...change }], 100)).toEqual([
    { check, message: expect.stringContaining(text) },
  ]);
});

test('another signing key warns only if the tenant has a default secret for sign-in', async () => {
  const client = await startDatabase();
  onTestFinished(() => client.close());
  await client.createTenant({ tenantId: 1, name: 'one' });
  const notes: string[] = [];
  const options = { tenantId: 1, source: { client }, reporter: { note: (text) => notes.push(text) } };
  const moveTo = (signingKey) => warnOfSignOut(options, [node, { ...node, signingKey }]);
  await moveTo('other');
  await client.tenant(1).createTable('authSecret', { columns: { id: 'int' }, primaryKey: ['id'] });
  await client.tenant(1).table('authSecret').insert({ id: 1 });
  await moveTo('key');
  expect(notes).toEqual([]);
  await moveTo('other');
  expect(notes).toEqual([expect.stringContaining('sign in again')]);
});

test("a move that would revoke other tenants' users is refused in the edition, and otherwise warns", async () => {
  // One database plays both sides. Its subjects arrive as hashes, which it does not have yet.
  const client = await startDatabase();
  onTestFinished(() => client.close());
  const notes: string[] = [];
  const others = Array.from({ length: 49_998 }, (_, i) => ({ kind: 'tokenId', value: `t${i}` }));
  const crowded = {
    query: (query) => client.query(query).then((page) => ({ ...page, rows: [...page.rows, ...others] })),
  };
  const check = (tenantId: number, edition?: string) =>
    revocationProblems({
      tenantId,
      source: { client },
      target: { client: crowded, version: 6, nodes: [{ edition }] },
      reporter: { note: (text) => notes.push(text) },
    });
  await client.exec({ type: 'RevokeTokens', subject: 'ada' });
  expect(await check(1, '0.6')).toEqual([]);

  // Tenant 2 now has its own entry, as after an interrupted move.
  await client.exec({ type: 'RevokeTokens', subject: 'ada', forTenant: 2 });
  expect(await check(2, '0.6')).toEqual([]);
  expect(await check(1, '0.6')).toEqual([{ check: 'revocations', message: expect.stringContaining('50001') }]);
  expect(notes).toEqual([]);
  expect(await check(1)).toEqual([]);
  expect(notes).toEqual([expect.stringContaining('signs out their users')]);
});
