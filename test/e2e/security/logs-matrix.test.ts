import { generateSigningKey } from '@kimberlite/auth';
import { readLogs } from '@kimberlite/node';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { randomId } from '../../support/nodes.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';

// Who may read the output of handlers, on the node that was reached and on one that it forwards to.

let cluster;
beforeAll(async () => {
  cluster = await SecureCluster.start(3);
});
afterAll(() => cluster.close());

function open(token, replica) {
  const request = { endpoint: cluster.endpoint(), cluster: cluster.id, ca: cluster.ca, replica, token };
  return readLogs(request, 0, AbortSignal.timeout(60_000));
}

async function verdictOf(token, replica) {
  for await (const answer of open(token, replica)) return answer.code ?? 'allowed';
}

const scopes = [{ tenantId: 'all' }, { tenantId: 1 }, { tenantId: 'all', tables: ['notes'] }];
const grants = ['call', 'read', 'write', 'admin'].flatMap((role) => scopes.map((scope) => ({ role, ...scope })));

it.each([
  ['the right to deploy', 'allowed', { deploy: true }],
  ...grants.map((grant) => [JSON.stringify(grant), 'PermissionDenied', grant]),
  ['no token', 'Unauthenticated', undefined],
  ['a wrong key', 'Unauthenticated', { deploy: true, key: generateSigningKey().privateKey }],
  ['a wrong cluster', 'Unauthenticated', { deploy: true, audience: randomId() }],
])('%s: %s', async (_, expected, options) => {
  const token = options && (await cluster.token(options));
  expect([await verdictOf(token, 0), await verdictOf(token, 1)]).toEqual([expected, expected]);
});

it('a revocation ends a connection that is reading', async () => {
  const token = await cluster.token({ deploy: true, subject: 'ada' });
  const reader = open(token, 1);
  expect((await reader.next()).value.ok).toBe(true);
  await (await cluster.connect()).exec({ type: 'RevokeTokens', subject: 'ada' });
  await expect.poll(() => verdictOf(token, 1), { timeout: 20_000 }).toBe('Unauthenticated');
  await expect(reader.next()).rejects.toThrow('closed');
});

it('a node that denies operator actions on its client port denies this too', async () => {
  await cluster.restart(0, { clientPortActions: 'deny' });
  await expect(verdictOf(await cluster.token({ deploy: true }), 0)).rejects.toThrow('403');
});
