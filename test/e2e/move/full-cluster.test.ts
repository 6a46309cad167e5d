import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { defaultGeometry } from '@kimberlite/log';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { randomId } from '../../support/nodes.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// Moves between clusters whose data cannot grow.

/** Enough for small checkpoints, but less than the reserve for log files of the default size. */
const littleBytes = 2 ** 24;
const geometry = { ...defaultGeometry };
const full = new Set();
let [a, b] = [];

beforeAll(async () => {
  const { statfs } = fs;
  vi.spyOn(fs, 'statfs').mockImplementation((path, done) =>
    statfs(path, (error, stats) => {
      const isFull = [...full].some(({ directory }) => path.startsWith(directory.path));
      done(error, isFull ? { ...stats, bavail: littleBytes / stats.bsize } : stats);
    }),
  );
  syncBuiltinESMExports();
  a = await SecureCluster.start(1, {}, geometry);
  b = await SecureCluster.format(1, geometry);
  Object.assign(b, { authority: a.authority, ca: a.ca, signingKey: a.signingKey });
  b.write('ca.pem', a.ca);
  b.write('auth-keys.pem', a.signingKey.publicKey);
  b.install(0, await b.issue());
  await b.restart(0);
  await b.settled();
  a.write('admin.token', await a.token());
  for (const cluster of [a, b]) cluster.db = await cluster.connect();
  for (const tenantId of [1, 2, 3, 4, 5, 6, 7]) await (await createNotes(a.db, tenantId)).insert({ id: 1 });
});

afterAll(async () => {
  await Promise.all([a.close(), b.close()]);
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

async function fillOnly(...clusters) {
  full.clear();
  for (const cluster of clusters) full.add(cluster);
  for (const cluster of [a, b])
    await until('the node has read its free space', async () => {
      // An idle node seldom reads it.
      await cluster.db.exec({ type: 'SetBudget', budgetBytes: 2 ** 30 });
      return (
        (await cluster.status()).replicas[0].health.writes.problem?.includes('disks') ===
        (full.has(cluster) || undefined)
      );
    });
}

async function move(tenantId, ...flags) {
  const ends = ['--endpoints', a.endpoint(), '--to', b.endpoint(), '--skip-check', 'origins'];
  const access = ['--ca', a.path('ca.pem'), '--token-file', a.path('admin.token')];
  const { out } = await cliInProcess(['tenant', 'move', `${tenantId}`, ...ends, ...access, ...flags, '--json']);
  const { outcome, error, isCopyLeft } = JSON.parse(out);
  return isCopyLeft ? 'copy left' : (outcome ?? error.message);
}

/** Leaves the records of a command that was killed before its first part. */
async function begin(tenantId) {
  const named = { type: 'MoveTenant', tenantId, move: randomId() };
  await a.db.exec({ ...named, step: 'begin', cluster: b.id, endpoints: b.endpoints() });
  await b.db.exec({ ...named, step: 'receive', cluster: a.id, endpoints: a.endpoints() });
}

const rowsOf = async ({ db }) => {
  const { rows } = await db.query({ tenantId: 0, table: '$tenants' });
  return Object.fromEntries(rows.map(({ tenantId, rows }) => [tenantId, rows]));
};

test('a move from full disks begins, resumes and aborts', async () => {
  await fillOnly(a);
  await expect(a.db.tenant(1).table('notes').insert({ id: 2 })).rejects.toMatchObject({ code: 'DiskFull' });
  await Promise.all([begin(2), begin(3)]);
  expect([await move(1), await move(2, '--resume'), await move(3, '--abort')]).toEqual(['moved', 'moved', 'aborted']);
  expect(await rowsOf(b)).toEqual({ 1: 1, 2: 1 });
});

test('a move from a full budget begins and aborts', async () => {
  await fillOnly();
  await a.db.exec({ type: 'SetBudget', budgetBytes: 1 });
  await expect(a.db.tenant(4).table('notes').insert({ id: 2 })).rejects.toMatchObject({ code: 'QuotaExceeded' });
  await begin(5);
  expect([await move(4), await move(5, '--abort')]).toEqual(['moved', 'aborted']);
});

test('a target with full disks refuses the copy, and an abort deletes it there', async () => {
  await fillOnly();
  await begin(6);
  await fillOnly(a, b);
  expect(await move(7)).toContain('Enlarge its volume');
  expect(await move(6, '--skip-check', 'origins,space')).toMatch(/the target refused: .*nearly full/);
  expect(await move(6, '--abort')).toBe('aborted');
  expect((await b.db.query({ tenantId: 0, table: '$moves', where: { tenantId: 6 } })).rows).toMatchObject([
    { phase: 'discarded' },
  ]);
});
