import { createCodec, encodeChangeFilter } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { Hosts } from './hosts.ts';

/** For each of ten writes, the ops that a backup has yet to commit 6 ms of virtual time later. */
function lags(isWatched: boolean): number[] {
  const hosts = new Hosts();
  const [replica] = hosts.backups;
  const backup = hosts.host(replica);
  hosts.send([{ type: 'CreateTenant', tenantId: 1, name: 'one' }]);
  hosts.run(100);
  hosts.connect(2, replica);
  const body = encodeChangeFilter({ tenantId: 1, table: null });
  const watch = { type: 'watch', watch: 1, after: 0, credit: 16, body } as const;
  if (isWatched) backup.receiveClient(1, createCodec().encodeClientFrame([watch]));
  return Array.from({ length: 10 }, (_, i) => {
    hosts.send([{ type: 'CreateTenant', tenantId: 2 + i, name: `t${i}` }]);
    hosts.run(6);
    return Number(hosts.host().status()?.commit) - Number(backup.status()?.commit);
  });
}

test('a backup with a watcher learns of each commit before the next heartbeat is due', () => {
  expect(lags(true)).toEqual(Array(10).fill(0));
  expect(lags(false)).toContain(1);
});
