import { pipelineMax } from '@kimberlite/base';
import { type ClientMessage, createCodec, encodeQuery } from '@kimberlite/wire';
import { describe, expect, test } from 'vitest';
import { Hosts } from './hosts.ts';

const lagsOf = (hosts: Hosts): number[] =>
  hosts.backups.map((replica) => Number(hosts.host().status()?.commit) - Number(hosts.host(replica).status()?.commit));

/** Writes one op after another. Returns the most ops that each backup had yet to commit. */
function longestLags(hosts: Hosts, everyMs: number): number[] {
  let longest = [0, 0];
  for (let tenantId = 1; tenantId <= 40; tenantId++) {
    hosts.send([{ type: 'CreateTenant', tenantId, name: `t${tenantId}` }]);
    expect(hosts.replies(everyMs)).toMatchObject([{ type: 'outcome' }]);
    longest = lagsOf(hosts).map((lag, i) => Math.max(lag, longest[i] ?? 0));
  }
  return longest;
}

function closeHosts(): Hosts {
  const hosts = new Hosts();
  hosts.delayMs = () => 0;
  return hosts;
}

test('backups apply quick ops in groups, and the rest at the next heartbeat', () => {
  const hosts = closeHosts();
  expect(longestLags(hosts, 1)).toEqual([pipelineMax, pipelineMax]);
  hosts.run(50);
  expect(lagsOf(hosts)).toEqual([0, 0]);
});

test('an op that may have taken long is applied before the next is acknowledged', () => {
  expect(longestLags(closeHosts(), 16)).toEqual([1, 1]);
});

test('a backup with a reader applies each op as soon as it can', () => {
  const hosts = closeHosts();
  const [replica] = hosts.backups;
  hosts.connect(2, replica);
  const body = encodeQuery({ tenantId: 0, table: '$tenants' });
  const message = { type: 'query', query: { session: 0, query: 1, after: 0, level: { type: 'local' }, body } };
  hosts.host(replica).receiveClient(1, createCodec().encodeClientFrame([message as ClientMessage]));
  expect(hosts.replies()).toMatchObject([{ type: 'answer' }]);
  expect(longestLags(hosts, 1)).toEqual([1, pipelineMax]);
});

test('a new primary has every op of an unfinished group', () => {
  const hosts = closeHosts();
  longestLags(hosts, 1);
  expect(Math.max(...lagsOf(hosts))).toBeGreaterThan(1);
  hosts.drops = (from, to) => from === hosts.primary || to === hosts.primary;
  hosts.run(2_000);
  expect(hosts.backups.map((replica) => hosts.host(replica).inspect()?.state.tenants.size)).toEqual([40, 40]);
});

describe('large ops', () => {
  /** Returns each backup's lag after each op. */
  function writeRows(
    hosts: Hosts,
    { ops = 40, everyMs = 10, bytes = 8_000, afterEach = (): void => {} } = {},
  ): number[][] {
    const table = { tenantId: 1, table: 'notes' };
    hosts.send([
      { type: 'CreateTenant', tenantId: 1, name: 'one' },
      { type: 'CreateTable', ...table, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    ]);
    hosts.replies();
    return Array.from({ length: ops }, (_, id) => {
      hosts.send([{ type: 'Insert', ...table, row: { id, text: 'x'.repeat(bytes) } }]);
      expect(hosts.replies(1)).toMatchObject([{ type: 'outcome' }]);
      const lags = lagsOf(hosts);
      hosts.run(everyMs - 1);
      afterEach();
      return lags;
    });
  }

  test('one backup acknowledges at once while the other applies its group', () => {
    const lags = writeRows(closeHosts(), { ops: 24 }).slice(4);
    expect(Math.max(...lags.flat())).toBe(4);
    for (const each of lags) expect(Math.max(...each)).toBeGreaterThan(1);
  });

  test.each([9, 10, 11, 12])('backups apply all of %i ops within two heartbeats', (ops) => {
    const hosts = closeHosts();
    writeRows(hosts, { ops, everyMs: 1 });
    hosts.run(81);
    expect(lagsOf(hosts)).toEqual([0, 0]);
  });

  test('a backup keeps counting as caught up, but only as of a time whose commits it has applied', () => {
    const hosts = closeHosts();
    const commits: { atUs: number; op: number }[] = [];
    const afterEach = (): void => {
      commits.push({ atUs: (hosts.nowMs - 9) * 1000, op: Number(hosts.host().status()?.commit) });
      for (const backup of hosts.backups.map((replica) => hosts.host(replica).inspect())) {
        const caughtUpUs = backup?.detector.caughtUpUs ?? 0;
        expect(hosts.nowMs * 1000 - caughtUpUs).toBeLessThan(400_000);
        expect(backup?.applied).toBeGreaterThanOrEqual(commits.findLast(({ atUs }) => atUs <= caughtUpUs)?.op ?? 0);
      }
    };
    for (const shift of [0, 1]) {
      hosts.run(10 * shift);
      writeRows(hosts, { ops: 60, afterEach });
    }
  });

  test('bulk writes are not grouped', () => {
    expect(Math.max(...writeRows(closeHosts(), { ops: 8, bytes: 140_000 }).flat())).toBe(1);
  });

  test('a new primary has every op of an unfinished group', () => {
    const hosts = closeHosts();
    writeRows(hosts, { ops: 10, everyMs: 1 });
    expect(Math.max(...lagsOf(hosts))).toBeGreaterThan(1);
    hosts.drops = (from, to) => from === hosts.primary || to === hosts.primary;
    hosts.run(2_000);
    const rowsOf = (replica: number) => hosts.host(replica).inspect()?.state.tables.descend().value.rows.size;
    expect(hosts.backups.map(rowsOf)).toEqual([10, 10]);
  });
});
