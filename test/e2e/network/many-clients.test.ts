import { protocolVersion, sessionsMax } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { expect, it } from 'vitest';
import { createTable } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { clientAt, startNodes } from './nodes.ts';

it('more clients than version 1 had sessions write at once, each in issue order', async () => {
  // On a busy host, the burst can stall the primary long enough for a failover. This one process would then have to
  // reconnect every client, which can take longer than their calls wait.
  const nodes = await startNodes({ advertise: 'closed', settings: { failureTimeoutMs: '5000' } });
  const primary = await nodes.primary();
  await until('the newest version is in force', async () =>
    (await nodes.get(primary, '/status')).includes(`"versionInForce":${protocolVersion}`),
  );
  const first = await clientAt(nodes.base + primary);
  await createTable(first);
  const clients: Database[] = [];
  while (clients.length < sessionsMax + 100) {
    clients.push(...(await Promise.all(Array.from({ length: 50 }, () => clientAt(nodes.base + primary)))));
  }
  const read = await Promise.all(
    clients.map(async (db, id) => {
      const table = db.tenant(1).table('t');
      const [, row] = await Promise.all([table.insert({ id }), table.get({ id })]);
      return row?.['id'];
    }),
  );
  expect(read).toEqual([...clients.keys()]);
  const { rows } = await first.query({ tenantId: 0, table: '$sessions', aggregates: { n: 'count' } });
  expect(rows).toEqual([{ n: clients.length + 1 }]);
});
