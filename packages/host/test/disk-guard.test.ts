import { ok } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { SpareSpace } from '../src/memory/spare-space.ts';
import { type Commands, Hosts } from './hosts.ts';

const plenty = 2 ** 40;
/** Enough for small checkpoints, but less than the reserve. */
const little = 2 ** 23;
const table = { tenantId: 1, table: 't' };
const insert = (id: number, v = 'abc') => ({ type: 'Insert', ...table, row: { id, v } }) as const;
const update = (v: string) => ({ type: 'Update', ...table, key: { id: 0 }, set: { v } }) as const;
const remove = (id: number) => ({ type: 'Delete', ...table, key: { id } }) as const;

function start(versionMax = 4) {
  let short: readonly number[] = [];
  const hosts = new Hosts({
    versionMax,
    heap: () => ({ limitBytes: plenty, memoryLimitBytes: plenty, usedBytes: () => 0, collect: () => {} }),
    disk: (disk, replica) => {
      const read = disk.free.bind(disk);
      const free: typeof read = (done) => read(() => done(ok(short.includes(replica) ? little : plenty)));
      Object.assign(disk, { free });
    },
  });
  const exec = (commands: Commands) => {
    hosts.send(commands);
    const [reply] = hosts.replies();
    return reply?.type === 'refused' ? reply.refusal : reply?.type;
  };
  const fill = (...replicas: number[]): void => {
    short = replicas;
    hosts.run(9_000);
  };
  exec([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', v: 'text' }, primaryKey: ['id'] },
    insert(0),
    ...[1, 2].map((id) => insert(id, 'v'.repeat(200_000))),
  ]);
  return { hosts, exec, fill };
}

test('without a majority that has space, only growth is refused, until there is space again', () => {
  const { hosts, exec, fill } = start();
  fill(...hosts.backups);
  expect(exec([insert(10), update('xyz'), update('longer'), remove(1)])).toMatchObject({
    reason: 'disk-full',
    message: expect.stringContaining('nearly full'),
    heap: { commands: [0, 2] },
  });
  expect(exec([update('xyz'), remove(1)])).toBe('outcome');
  const updateAll = (v: string) => ({ type: 'UpdateWhere', ...table, where: { id: 0 }, set: { v } }) as const;
  expect(exec([updateAll('longer'), updateAll('')])).toMatchObject({ heap: { commands: [0] } });
  expect(hosts.host().health()?.writes?.problem).toContain('disks');
  hosts.connect(1);
  expect(exec([insert(10)])).toEqual({
    reason: 'disk-full',
    retryAfterMs: 10,
    view: expect.any(Number),
    primary: hosts.primary,
  });
  fill();
  expect(exec([insert(10)])).toBe('outcome');
  expect(hosts.rows().flatMap(({ warnings }) => warnings)).toEqual([]);
});

test('one nearly full disk is a warning, and stops growth only while the cluster depends on it', () => {
  const { hosts, exec, fill } = start();
  const [short = 0, other] = hosts.backups;
  fill(short);
  expect(exec([insert(10)])).toBe('outcome');
  expect(hosts.logged).toEqual([`${short} warn disk-nearly-full`]);
  hosts.drops = (from, to) => from === other || to === other;
  hosts.run(4_000);
  expect(exec([insert(11)])).toMatchObject({ message: expect.stringContaining(`replica ${short}`) });
});

test('deletes on nearly full disks replace every kept checkpoint, and then the cluster is idle', () => {
  const { hosts, exec, fill } = start();
  fill(0, 1, 2);
  exec([remove(1), remove(2)]);
  const op = hosts.host().status()?.op ?? 0;
  hosts.run(20_000);
  for (const host of hosts.all)
    expect(host.inspect()?.durable.checkpoints.map(({ header }) => header.op)).toEqual([op + 3, op + 2]);
});

test('the guard is off before protocol version 4', () => {
  const { exec, fill } = start(3);
  fill(0, 1, 2);
  expect(exec([insert(10)])).toBe('outcome');
});

test('the spare space excludes the reserve that storing the changes will raise, up to the size of the state', () => {
  const packSpace = { isReclaiming: () => false, expect: () => {}, workingBytes: () => 0 };
  const spareBytes = (stateBytes: number) => {
    const space = new SpareSpace({
      disk: { free: (done) => done(ok(100_000_000)) },
      log: () => ({ usedBytes: () => 0, reservedBytes: (storedBytes = 0) => storedBytes, packSpace }),
    });
    const segments = { appliedBytes: 30_000_000, adoptedBytes: 0, adopting: null };
    const machine = { sizeBytes: () => stateBytes };
    space.refresh({
      applied: 1,
      now: 0,
      segments,
      machine,
      checkpointing: {},
      space: { capturedBytes: 0, openBytes: 0, captures: [] },
      group: { voters: [0, 1, 2] },
    } as never);
    return space.bytes;
  };
  // The margin takes 25 MB, and the changes themselves 30 MB.
  expect([plenty, 1_000_000].map(spareBytes)).toEqual([15_000_000, 44_000_000]);
});
