import { pipelineMax } from '@kimberlite/base';
import { type ClientMessage, createCodec, encodeQuery } from '@kimberlite/wire';
import { expect, test } from 'vitest';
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
