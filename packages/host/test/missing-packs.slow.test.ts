import { listPack } from '@kimberlite/log';
import { clusterHealth } from '@kimberlite/wire';
import { describe, expect, test } from 'vitest';
import { geometry } from '../../../sim/src/environment/format-machines.ts';
import { hasher } from '../../log/test/harness.ts';
import { Hosts } from './hosts.ts';

const table = { tenantId: 1, table: 'notes' } as const;
const ids = Array.from({ length: 200 }, (_, id) => id);

/** Hosts whose rows are in a checkpoint, and in the cache, so that no read meets the damage. */
function stored(count = 3): Hosts {
  const hosts = new Hosts({ count, geometry });
  hosts.send([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    ...ids.map((id) => ({ type: 'Insert', ...table, row: { id, text: String(id).repeat(500) } })),
    { type: 'Checkpoint' },
  ]);
  expect(hosts.replies(300)).toMatchObject([{ type: 'outcome' }]);
  return hosts;
}

const packs = (hosts: Hosts, replica: number) =>
  [...hosts.disks[replica].snapshot()].flatMap(([file, bytes]) =>
    file.endsWith('.pack') ? [{ file, bytes, names: (listPack(bytes, hasher) ?? []).map(({ name }) => name) }] : [],
  );

/** The name of each stored copy of a segment. */
const copies = (hosts: Hosts, replica: number): string[] =>
  packs(hosts, replica)
    .flatMap(({ names }) => names)
    .sort();

/** Removes a pack of rows, which a boot does not read, or cuts it in half. Returns its name. */
function damage(hosts: Hosts, replica: number, how: string): string {
  const disk = hosts.disks[replica];
  const { file, bytes } = packs(hosts, replica).find((pack) => Buffer.from(pack.bytes).includes('100'.repeat(100)));
  const half = bytes.slice(0, bytes.length >> 1);
  disk.loseFile(file);
  if (how === 'short')
    disk.create(file, 0, () => disk.append(file, half, () => disk.sync(file, () => disk.syncDirectory(() => {}))));
  hosts.run(5);
  return file;
}

const condition = (hosts: Hosts, replica: number) => {
  const { health, warnings } = hosts.host(replica).statusRow();
  const primary = hosts.all.find((host) => host.status().role === 'primary');
  return {
    isCaughtUp: health.isCaughtUp,
    warnings: warnings.map(({ code }) => code),
    canLose: [primary.health().writes.canLose, clusterHealth(hosts.rows()).canLose],
  };
};

const healthy = { isCaughtUp: true, warnings: [], canLose: [1, 1] };

describe.each(['missing', 'short'])('a %s pack', (how) => {
  test.each([
    ['a running backup', false, 1],
    ['a running primary', false, 0],
    ['a node that starts', true, 1],
  ])('makes %s no healthy copy until it is repaired', (_, restarts, distance) => {
    const hosts = stored();
    const replica = (hosts.primary + distance) % 3;
    hosts.host(replica).checkPacks();
    hosts.run(50);
    hosts.drops = (_from, _to, type) => type === 'segments';
    const before = copies(hosts, replica);
    const file = damage(hosts, replica, how);
    if (restarts) {
      hosts.restart({ geometry });
      for (const host of hosts.all) host.checkPacks();
    } else hosts.host(replica).checkPacks();
    hosts.run(1_000);
    expect(condition(hosts, replica)).toEqual({ isCaughtUp: false, warnings: ['segments-missing'], canLose: [0, 0] });
    hosts.drops = () => false;
    hosts.run(2_000);
    expect(condition(hosts, replica)).toEqual(healthy);
    expect(copies(hosts, replica)).toEqual(before);
    expect(hosts.disks[replica].fileNames()).not.toContain(file);
    const { damageFound, damageRepaired } = hosts.host(replica).status();
    expect([damageFound > 0, damageRepaired]).toEqual([true, damageFound]);
  });

  test('of a sole voter is replaced from the other copy', () => {
    const hosts = stored(1);
    const before = copies(hosts, 0);
    damage(hosts, 0, how);
    hosts.host().checkPacks();
    hosts.run(50);
    expect([copies(hosts, 0), hosts.host().health().isCaughtUp]).toEqual([before, true]);
  });
});

test('a single node stops if both copies are removed while it runs', () => {
  const hosts = stored(1);
  for (const { file } of packs(hosts, 0)) hosts.disks[0].loseFile(file);
  hosts.host().fileModified('');
  expect(() => hosts.run(1_000)).toThrow('every copy of some data were removed');
});

test('a node is no healthy copy before it has checked its packs', () => {
  const hosts = stored();
  const [replica] = hosts.backups;
  hosts.hungDisk = replica;
  hosts.host(replica).checkPacks();
  hosts.run(1_000);
  expect(condition(hosts, replica)).toEqual({ isCaughtUp: false, warnings: [], canLose: [0, 0] });
  hosts.hungDisk = undefined;
  hosts.run(1_000);
  expect([condition(hosts, replica), hosts.host(replica).status().damageFound]).toEqual([healthy, 0]);
});

test.each([
  ['its view has started', () => false, 1_000],
  ['three seconds have passed', () => true, 3_500],
])('a node that starts checks its packs once %s', (_, drops, waitMs) => {
  const hosts = stored();
  damage(hosts, hosts.primary, 'missing');
  hosts.drops = () => true;
  hosts.restart({ geometry });
  hosts.host().checkPacks();
  hosts.run(200);
  expect(hosts.host().status()).toMatchObject({ status: 'view-change', damageFound: 0 });
  hosts.drops = drops;
  hosts.run(waitMs);
  expect(hosts.host().status().damageFound).toBeGreaterThan(0);
});

test('nodes keep serving if no peer supplies a lost pack, and repair it once one does', () => {
  const hosts = stored();
  const [replica, holder] = hosts.backups;
  hosts.drops = (from, to) => from === holder || to === holder;
  for (const each of [hosts.primary, replica]) hosts.host(each).fileModified(damage(hosts, each, 'missing'));
  hosts.run(7_000);
  expect(condition(hosts, replica)).toEqual({ isCaughtUp: true, warnings: ['segments-missing'], canLose: [0, 0] });
  hosts.drops = () => false;
  hosts.run(12_000);
  expect([condition(hosts, replica), condition(hosts, hosts.primary)]).toEqual([healthy, healthy]);
});

test('the scrub continues after a restart where it was', () => {
  const saved = [];
  const scrubPositions = { load: () => saved.at(-1) ?? null, save: (position) => void saved.push(position) };
  const hosts = stored(1);
  hosts.restart({ count: 1, geometry, scrubPositions });
  for (let rounds = 0; rounds < 300 && saved.filter(({ at }) => at === 'packs').length < 2; rounds++) hosts.run(100);
  const before = saved.length;
  hosts.restart({ count: 1, geometry, scrubPositions });
  hosts.run(9_100);
  expect(saved[before].at).toBe('packs');
  expect(saved[before].file).toBeGreaterThan(saved[before - 1].file);
});
