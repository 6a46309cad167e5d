import { decodeOutcomes } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { geometry } from '../../../sim/src/environment/format-machines.ts';
import { Hosts } from './hosts.ts';

const at = (tenantId: number) => ({ tenantId, table: 'notes' });
const insert = (tenantId: number, id: number, n = id) => ({
  type: 'Insert',
  ...at(tenantId),
  row: { id, n, text: 'x'.repeat(6_200) },
});
const scan = { type: 'UpdateWhere', ...at(1), where: { n: 7 }, set: { text: '' } };

/** Tenant 1 has 600 rows, each in a segment of its own. Tenant 2 has none. */
function stored(count = 3): Hosts {
  const hosts = new Hosts({ count, cacheBytes: 100_000, geometry });
  for (const tenantId of [1, 2]) {
    hosts.send([
      { type: 'CreateTenant', tenantId, name: `tenant-${tenantId}` },
      { type: 'CreateTable', ...at(tenantId), columns: { id: 'int', n: 'int', text: 'text' }, primaryKey: ['id'] },
    ]);
    hosts.run(10);
  }
  for (let id = 0; id < 600; hosts.run(10)) hosts.send(Array.from({ length: 100 }, () => insert(1, id++)));
  hosts.send([{ type: 'Checkpoint' }]);
  hosts.replies(500);
  return hosts;
}

const outcomesOf = (hosts: Hosts, connection: number) =>
  hosts.sent.get(connection).flatMap(({ reply }) => (reply?.body ? decodeOutcomes(reply.body).value : []));

/** Returns the most misses that a replica has had in one millisecond. */
function runFor(hosts: Hosts, ms: number, each = (_ms: number) => {}): number {
  let most = 0;
  for (let i = 0; i < ms; i++) {
    const before = hosts.all.map(({ segments }) => segments.reads);
    each(i);
    hosts.run(1);
    most = Math.max(most, ...hosts.all.map(({ segments }, replica) => segments.reads - before[replica]));
  }
  return most;
}

function expectAgreement(hosts: Hosts): void {
  hosts.run(1_500);
  const { stateHash } = hosts.host().status();
  for (const host of hosts.all) expect(host.status()).toMatchObject({ status: 'normal', stateHash });
}

test.each([1, 3])('with %i replicas, another tenant writes while each of them searches a cold table', (count) => {
  const hosts = stored(count);
  const [scanner, other] = [2, 3].map((connection) => hosts.addClient(connection));
  const most = runFor(hosts, 80, (ms) => {
    if (ms === 0) scanner([scan]);
    if (ms % 8 !== 0) return;
    expect(outcomesOf(hosts, 3)).toHaveLength(ms / 8);
    other([insert(2, ms)]);
  });
  expect(most).toBeLessThan(100);
  expect(outcomesOf(hosts, 2)).toMatchObject([{ result: { count: 1 } }]);
  expect(outcomesOf(hosts, 2)[0].position).toBeGreaterThan(outcomesOf(hosts, 3)[1].position);
  expectAgreement(hosts);
});

test("searches and the tenant's other writes all finish, each client's in order", () => {
  const hosts = stored();
  const [first, second, writer] = [2, 3, 4].map((connection) => hosts.addClient(connection));
  const most = runFor(hosts, 200, (ms) => {
    if (ms < 30 && ms % 3 === 0) writer([insert(1, 1_000 + ms)]);
    if (ms !== 1) return;
    for (const command of [insert(1, 700, 7), scan, insert(2, 1), insert(1, 701, 7), scan]) first([command]);
    for (const command of [insert(2, 2), { type: 'DeleteWhere', ...at(1), where: { n: 8 } }]) second([command]);
  });
  expect(most).toBeLessThan(100);
  expect(outcomesOf(hosts, 2)).toMatchObject([{}, { result: { count: 2 } }, {}, {}, { result: { count: 3 } }]);
  expect(outcomesOf(hosts, 3)).toMatchObject([{}, { result: { count: 1 } }]);
  expect(outcomesOf(hosts, 4)).toHaveLength(10);
  // Here the search is of no use.
  first([insert(1, 702, 7), scan]);
  expectAgreement(hosts);
  expect(outcomesOf(hosts, 2).at(-1)).toMatchObject({ result: { count: 4 } });
});

test.each(['the primary', 'a backup'])('the view can change while %s searches', (searcher) => {
  const hosts = stored();
  const { position } = hosts.host().status();
  const isSearching = (): boolean =>
    searcher === 'the primary'
      ? hosts.host().inspect().segments.searches.length > 0
      : hosts.host(hosts.backups[0]).inspect().execution.partial !== null;
  hosts.send([scan]);
  for (let ms = 0; ms < 200 && !isSearching(); ms++) hosts.run(1);
  expect(isSearching()).toBe(true);
  hosts.host().transfer();
  expectAgreement(hosts);
  const [{ type }] = hosts.replies();
  expect(hosts.host().status()).toMatchObject({ role: 'backup', position: position + (type === 'outcome' ? 1 : 0) });
  expect([isSearching(), hosts.all.some((host) => host.inspect().intake.serving)]).toEqual([false, true]);
});

test.each(['a checkpoint', 'a power cut'])('an op that a backup has deferred applies once, despite %s', (event) => {
  const hosts = stored();
  const { position } = hosts.host().status();
  const isDeferred = () => hosts.host(hosts.backups[0]).inspect().execution.partial !== null;
  hosts.send([insert(2, 1), { ...scan, assign: { n: { add: ['n', 1_000] } } }]);
  hosts.send([{ type: 'Checkpoint' }]);
  for (let ms = 0; ms < 200 && !isDeferred(); ms++) hosts.run(1);
  expect(isDeferred()).toBe(true);
  hosts.run(2);
  expect(isDeferred()).toBe(true);
  if (event === 'a power cut') hosts.restart({ cacheBytes: 100_000, geometry });
  expectAgreement(hosts);
  for (const host of hosts.all) expect(host.status().position).toBe(position + 3);
});
