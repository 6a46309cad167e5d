import { afterAll, beforeAll, test } from 'vitest';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { observe } from './observe.ts';

let cluster: SecureCluster;
beforeAll(async () => {
  cluster = await SecureCluster.start(1);
}, 60_000);
afterAll(() => cluster.close());

test('a token reaches the tables and projections that it lists, until it is revoked', async () => {
  const admin = await cluster.connect();
  const notes = await createNotes(admin, 1);
  await admin.tenant(1).createProjection('counted', { table: 'notes', aggregates: { n: 'count' } });
  await notes.insert({ id: 1 });
  const live = async (listed: string, table: string) => {
    const token = await cluster.token({ role: 'read', tenantId: 1, tables: [listed], subject: 'ada' });
    return observe((await cluster.connect({ token })).tenant(1).table(table).live());
  };
  const table = await live('notes', 'notes');
  const projection = await live('counted', 'counted');
  await (await live('counted', 'notes')).shows('PermissionDenied');
  await table.shows([{ id: 1, text: null }]);
  await projection.shows([{ n: 1 }]);

  await notes.insert({ id: 2 });
  await table.shows([1, 2].map((id) => ({ id, text: null })));
  await projection.shows([{ n: 2 }]);

  await admin.exec({ type: 'RevokeTokens', subject: 'ada' });
  await table.shows('Unauthenticated');
  await projection.shows('Unauthenticated');
});
