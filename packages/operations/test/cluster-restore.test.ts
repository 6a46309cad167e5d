import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FoundArchive, Restored } from '@kimberlite/backup';
import { expect, onTestFinished, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { DraftDirectory } from '../src/cluster/draft.ts';
import type { Cluster } from '../src/cluster/model.ts';
import { readEntries } from '../src/cluster/node-entries.ts';
import {
  refuseForeignHosts,
  refuseOccupiedHosts,
  refuseUnreachableTarget,
  type RestoreTarget,
} from '../src/cluster/restore-checks.ts';
import { successorFiles } from '../src/cluster/restore-files.ts';
import { targetText } from '../src/cluster/restore-host.ts';
import { refuseUnplacedRestore, restoring, switchDirectory, writeMarker } from '../src/cluster/restore-marker.ts';
import { chooseArchive } from '../src/cluster/restore-source.ts';
import { clusterRestore } from '../src/cluster/restore.ts';
import { clusterFiles } from '../src/init/cluster-files.ts';

const timeAt = (hour: number): string => new Date(Date.UTC(2020, 0, 1, hour)).toISOString();
const at = (hour: number) => ({ type: 'timestamp', timestamp: Date.parse(timeAt(hour)) * 1000 }) as const;
const archive = (firstPosition: number, lastPosition: number, from: number, to: number) => ({
  ranges: [{ firstOp: 1, lastOp: 9, positionOp: 9, firstPosition, lastPosition, from: timeAt(from), to: timeAt(to) }],
});

test('a restore reads the archive of the cluster that ran at its target', () => {
  const [first, restored] = [archive(1, 500, 1, 8), archive(300, 1e15, 5, 12)];
  const line = [restored, first];
  expect([0, 3, 7, 9, 13].map((hour) => chooseArchive(line, at(hour)))).toEqual([
    first,
    first,
    first,
    restored,
    restored,
  ]);
  expect([400, 1e15].map((position) => chooseArchive(line, { type: 'position', position }))).toEqual([first, restored]);
  const revived = archive(1, 600, 1, 14);
  expect(chooseArchive([restored, revived], undefined)).toBe(restored);
});

test('the hosts get the target to the microsecond', () => {
  expect(targetText({ ...at(1), timestamp: at(1).timestamp + 5007 })).toBe('2020-01-01T01:00:00.005007Z');
});

test('an archive that ends in a gap needs a target', () => {
  const gaps = [{ afterOp: 9, beforeOp: null, from: timeAt(8), to: null }];
  const found: FoundArchive = {
    ...archive(1, 9, 1, 8),
    gaps,
    location: 's3://b/a',
    cluster: 'a',
    pulse: null,
    expectTarget() {},
  };
  expect(() => refuseUnreachableTarget(found, undefined)).toThrow(`add --at ${timeAt(8)}`);
  expect(() => refuseUnreachableTarget(found, at(8))).not.toThrow();
});

test("a restore refuses a stopped node's data, and another cluster's host", () => {
  const target = {
    host: { name: 'db-0' },
    facts: { config: { clusterId: 'a' } },
    occupied: ['/data'],
  } as unknown as RestoreTarget;
  expect(() => refuseOccupiedHosts([target], false)).toThrow('db-0 has data in /data');
  expect(() => refuseForeignHosts([target], ['b'])).toThrow('belongs to another cluster');
});

test('the directory switches to the new cluster after an interruption, and `up` formats none of its hosts', async () => {
  const directory = new DraftDirectory(mkdtempSync(join(tmpdir(), 'kimberlite-')));
  onTestFinished(() => rmSync(directory.path, { recursive: true }));
  const clusterId = 'a'.repeat(32);
  directory.write(
    ...(await clusterFiles({ clusterId, hosts: ['a', 'b', 'c', 'd', 'e'], basePort: 7001, dataDir: '/data' })),
  );
  directory.save();
  const key = directory.read('signing-key.pem');
  const pending = await successorFiles(directory, readEntries(directory), ['e', 'c', 'a'], { info() {}, warn() {} });
  writeMarker(directory, { request: '', restored: {} as Restored, pending, isPlaced: false });
  directory.write(...pending.files.filter(({ name }) => name === 'node-0.yaml'));
  directory.save();
  expect(() => refuseUnplacedRestore(directory)).toThrow('interrupted');

  expect(switchDirectory(directory)?.pending).toBeNull();
  const configs = readEntries(directory).map(({ base }) => base);
  expect(configs.map((config) => config['advertisedClient'])).toEqual(['wss://a:7001', 'wss://e:7005', 'wss://c:7003']);
  expect(configs[0]?.['clusterId']).not.toBe(clusterId);
  expect(directory.read('signing-key.pem')).toBe(key);
  expect(readdirSync(directory.file('retired'), { recursive: true }).join()).toContain('node-4.yaml');
  const emptied = { directory, isNew: true, members: [{ facts: { hasData: false } }] } as unknown as Cluster;
  expect(() => restoring.prepare?.(emptied)).toThrow('interrupted');
});

test.each([
  [[], 'secrets.env is missing'],
  [[{ name: 'secrets.env', text: 'A="open', isSecret: true }], 'secrets.env cannot be used'],
])('a restore checks the secrets before it contacts a host', async (files, message) => {
  const directory = new DraftDirectory(directoryForTest());
  directory.write({ name: 'cluster.yaml', text: 'hosts: [db-0, db-1, db-2]', isSecret: false }, ...files);
  directory.save();
  await expect(clusterRestore({ directory: directory.path, env: { PATH: '/nonexistent' } })).rejects.toThrow(message);
});
