import type { LogHistory } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { Hosts } from './hosts.ts';

/** Every restart reads the whole log, and with files of the usual size that would be most of a test. */
const geometry = { segmentBytes: 4 * 2 ** 20, headerSlots: 8192 };

/** Hosts whose disks can be copied and rolled back. */
function cluster(settings: { count?: number; versionMax?: number; checkpointInterval?: number } = {}) {
  const histories: (LogHistory | undefined)[] = [];
  const saves: number[] = [];
  const logHistory = (replica: number) => ({
    load: () => histories[replica],
    save(history: LogHistory) {
      histories[replica] = history;
      saves.push(replica);
    },
  });
  const hosts = new Hosts({ logHistory, geometry, ...settings });
  let isolated: readonly number[] = [];
  hosts.drops = (from, to) => isolated.includes(from) || isolated.includes(to);
  const primary = () =>
    hosts.all.findIndex((host, replica) => host.status()?.role === 'primary' && !isolated.includes(replica));
  let clients = 1;
  return {
    hosts,
    saves,
    primary,
    isolate: (...replicas: number[]) => void (isolated = replicas),
    write(ops: number, everyMs = 10) {
      Object.assign(hosts, { primary: primary() });
      const send = hosts.addClient(++clients);
      for (let i = 0; i < ops; i++) {
        send([{ type: 'CreateTenant', tenantId: 1000 * clients + i, name: `t${clients}-${i}` }]);
        hosts.run(everyMs);
      }
      return hosts.host().status()?.position ?? 0;
    },
    /** Returns a function that puts the copy back. */
    copy(replica: number) {
      const [files, history] = [hosts.disks[replica].snapshot(), histories[replica]];
      return () => {
        hosts.disks[replica].restore(files);
        histories[replica] = history;
      };
    },
    restart() {
      hosts.restart({ logHistory, ...settings });
      hosts.run(4_000);
    },
    positions: () => hosts.all.map((host) => host.status()?.position),
    warnings: () =>
      hosts.all.flatMap((host, replica) => host.statusRow().warnings?.map(({ code }) => `${replica} ${code}`)),
  };
}

test.each([
  [3, 0],
  [3, 1],
  [5, 0],
  [5, 3],
])('of %i replicas, backup %i on an old copy makes no quorum, and recovers from the primary', (count, index) => {
  const c = cluster({ count });
  const { primary, backups } = c.hosts;
  const copied = backups[index];
  const others = backups.filter((replica) => replica !== copied);
  const lagging = others.splice(0, count >> 1);
  const rollBack = c.copy(copied);
  c.write(20, 100);
  c.isolate(...lagging);
  const position = c.write(20);
  rollBack();
  c.isolate(primary, ...others);
  for (let boots = 0; boots < 2; boots++) {
    c.restart();
    expect([c.primary(), c.warnings()]).toEqual([-1, [`${copied} old-copy`]]);
  }
  c.isolate(...others);
  c.hosts.run(12_000);
  expect([c.positions()[copied], c.warnings()]).toEqual([position, []]);
  c.isolate(primary, ...others);
  c.restart();
  expect(c.write(1)).toBe(position + 1);
});

test('old copies cannot nack the last ops of the only intact log', () => {
  const c = cluster();
  const copies = c.hosts.backups.map(c.copy);
  c.write(20, 100);
  const position = c.write(5);
  for (const rollBack of copies) rollBack();
  c.restart();
  expect([c.positions(), c.warnings()]).toEqual([[position, position, position], []]);
});

test.each([3, 5])('%i replicas that are all rolled back continue from the newest copy', (count) => {
  const c = cluster({ count });
  const copies = c.hosts.all.map((_, replica) => ({ position: c.write(20, 100), rollBack: c.copy(replica) }));
  c.write(20, 100);
  for (const { rollBack } of copies) rollBack();
  c.restart();
  expect([new Set(c.positions()), c.warnings()]).toEqual([new Set([copies.at(-1)?.position]), []]);
});

test.each([
  ['no op', 0],
  ['fewer ops', 5],
  ['more ops, and has trimmed its log', 150],
])('a replica keeps its committed log when a quorum that lost it has added %s', (_, ops) => {
  const c = cluster({ checkpointInterval: 16 });
  const { primary, backups } = c.hosts;
  c.isolate(backups[0]);
  const rollBack = c.copy(backups[1]);
  c.write(40, 50);
  const { op, checkpoint } = c.hosts.host(primary).statusRow();
  rollBack();
  c.isolate(primary);
  c.restart();
  if (ops > 0) c.write(ops);
  c.isolate();
  for (let boots = 0; boots < 2; boots++) {
    c.restart();
    expect(c.hosts.host(primary).status()).toMatchObject({ op, checkpoint, divergence: null });
    expect(c.warnings()).toEqual(['0 log-conflict', '1 log-conflict', '2 log-conflict']);
    expect(c.hosts.host(primary).operatorProblem()).toContain(
      `conflicts with that of replica ${backups.join(' and ')}`,
    );
    expect(c.hosts.host(c.primary()).operatorProblem()).toBeNull();
  }
});

test('ops that a view change truncates, and power cuts, make no replica an old copy', () => {
  const c = cluster({ count: 5 });
  const minority = [c.hosts.primary, c.hosts.backups[0]];
  const { drops } = c.hosts;
  c.hosts.drops = (_, to, type) => type === 'prepare' && !minority.includes(to);
  c.hosts.send([{ type: 'CreateTenant', tenantId: 1, name: 'uncommitted' }]);
  c.hosts.run(2_000);
  const { op } = c.hosts.host().statusRow();
  c.hosts.drops = drops;
  c.isolate(...minority);
  c.restart();
  c.isolate();
  c.restart();
  expect(c.hosts.host().statusRow()).toMatchObject({ status: 'normal', op: op - 1 });
  expect(c.hosts.logged).toEqual([]);
});

test('the history is saved once a second under writes, and not while idle or while version 5 is held', () => {
  const c = cluster();
  c.saves.length = 0;
  c.write(300);
  expect(c.saves.filter((replica) => replica === 0).length).toBeOneOf([2, 3, 4]);
  c.hosts.run(3_000);
  c.saves.length = 0;
  c.hosts.run(3_000);
  const held = cluster({ versionMax: 5 });
  held.write(20, 100);
  expect([c.saves, held.saves]).toEqual([[], []]);
});
