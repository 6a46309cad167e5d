import {
  closeSync,
  cpSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { cli, cliInProcess, startCli } from '../../support/cli.ts';
import { createCluster, startCluster, type TestCluster } from '../../support/cluster.ts';
import { upLine } from '../../support/dev.ts';
import { freeBasePort } from '../../support/ports.ts';

// Operator procedures on real processes lose no acknowledged write. The tests run in order.

vi.setConfig({ testTimeout: 180_000 });

const interval = 16;
let cluster: TestCluster;

beforeAll(async () => {
  const settings = { checkpointInterval: interval, logLevel: 'warn' };
  cluster = await startCluster({ settings });
}, 90_000);
afterAll(() => cluster?.destroy());

const on = (...args: string[]) => cliInProcess([...args, '--endpoints', cluster.endpoints.join(','), '--json']);
const dataDir = (replica: number): string => cluster.member(replica).dataDir;
const configOf = (replica: number): string => cluster.member(replica).config;

const columns = { id: 'int', text: 'text' } as const;

/** Inserts `many` rows, one op each. */
async function insert(endpoints: readonly string[], from: number, many: number): Promise<void> {
  await using db = await connect({ endpoints: [...endpoints] });
  const table = db.tenant(1).table('t');
  for (let id = from; id < from + many; id++) await table.insert({ id, text: `row ${id}` }, { timeoutMs: 60_000 });
}

async function ids(endpoints: readonly string[]): Promise<unknown[]> {
  await using db = await connect({ endpoints: [...endpoints] });
  const { rows } = await db
    .tenant(1)
    .table('t')
    .query({ select: ['id'], orderBy: ['id'] });
  return rows.map(({ id }) => id);
}

/** Leaves what a power cut can leave of a write: its later blocks without the first. */
function cutOffWrite(data: string): void {
  const segments = readdirSync(data).filter((name) => name.startsWith('segment-'));
  const ends = segments.map((name) => ({
    name,
    end: readFileSync(join(data, name)).findLastIndex((byte) => byte !== 0),
  }));
  const last = ends.sort((a, b) => a.name.localeCompare(b.name)).findLast(({ end }) => end >= 4096);
  if (last === undefined) throw new Error('the log holds something');
  const file = openSync(join(data, last.name), 'r+');
  writeSync(file, new Uint8Array(9000).fill(7), 0, 9000, (Math.ceil(last.end / 4096) + 1) * 4096);
  closeSync(file);
}

const count = (to: number): number[] => Array.from({ length: to }, (_, i) => i);

test('recover replaces a lost data directory, and the new node counts towards the quorum', async () => {
  const db = await connect({ endpoints: cluster.endpoints });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns, primaryKey: ['id'] });
  await db.close();
  await insert(cluster.endpoints, 0, 20);
  await waitFor('a checkpoint', async () => {
    return readdirSync(dataDir(2)).some((file) => file.startsWith('checkpoint-')) ? true : undefined;
  });

  // `recover` needs the confirmation flag and an empty directory.
  expect((await on('recover', '--config', configOf(2))).code).toBe(2);
  const running = await on('recover', '--config', configOf(2), '--old-machine-is-gone');
  expect(running.code).toBe(1);
  expect(JSON.parse(running.out)).toMatchObject({ ok: false, error: { code: 'DirectoryNotEmpty' } });

  await cluster.signal(2, 'SIGKILL');
  rmSync(dataDir(2), { recursive: true });
  await insert(cluster.endpoints, 20, 5);
  const recovered = await on('recover', '--config', configOf(2), '--old-machine-is-gone');
  expect(JSON.parse(recovered.out)).toMatchObject({ ok: true, replica: 2, incarnation: 1 });
  cluster.start(2);
  await cluster.converged();
  expect(existsSync(join(dataDir(2), 'superblock'))).toBe(true);

  // Every write now needs the recovered node.
  await cluster.signal(0, 'SIGKILL');
  await insert(cluster.endpoints, 25, 5);
  expect(await ids(cluster.endpoints)).toEqual(count(30));
  cluster.start(0);
  await cluster.converged();
  const verified = await cliInProcess(['verify', dataDir(2), '--json']);
  expect(JSON.parse(verified.out)).toMatchObject({ ok: true });
});

test('a reformatted directory with a used identity is refused, and its log names recover', async () => {
  await cluster.signal(2, 'SIGKILL');
  rmSync(dataDir(2), { recursive: true });
  expect((await cliInProcess(['format', '--config', configOf(2), '--json'])).code).toBe(0);
  cluster.start(2);
  await waitFor('its peers to refuse it', async () =>
    cluster.logTail(2).includes('kimberlite recover') ? true : undefined,
  );
  // The node may stop after its first handshake, so only one peer is sure to log the refusal.
  const refusal = /refused a replica: .*another machine has replaced this replica/;
  await waitFor('a peer to log the refusal', async () =>
    [0, 1].some((replica) => refusal.test(cluster.logTail(replica))) ? true : undefined,
  );
  await insert(cluster.endpoints, 30, 1);
  await cluster.signal(2, 'SIGTERM');
  rmSync(dataDir(2), { recursive: true });
  expect((await on('recover', '--config', configOf(2), '--old-machine-is-gone')).code).toBe(0);
  cluster.start(2);
  await cluster.converged();
});

test('transfer moves the primary to the given replica, and does nothing if it is there', async () => {
  // The recovered node may cause a view change at any moment, so the previous primary is not asserted.
  const to = ((await cluster.primary()) + 2) % 3;
  expect(JSON.parse((await on('transfer', '--to', `${to}`)).out)).toMatchObject({ ok: true, to });
  expect(await cluster.primary()).toBe(to);
  await insert(cluster.endpoints, 31, 1);
  expect(JSON.parse((await on('transfer', '--to', `${to}`)).out)).toMatchObject({ ok: true, from: to, to });
  expect(await ids(cluster.endpoints)).toEqual(count(32));
});

test('a backup of a running node restores to a new cluster that has all rows and accepts writes', async () => {
  const backup = join(cluster.directory, 'backup');
  const made = await cliInProcess(['backup', dataDir(1), backup, '--json']);
  expect(JSON.parse(made.out)).toMatchObject({ ok: true });
  expect(JSON.parse((await cliInProcess(['verify', backup, '--json'])).out)).toMatchObject({ ok: true });
  expect((await cliInProcess(['backup', dataDir(1), backup, '--json'])).code).toBe(1);

  // Back up a node that lost power and has not restarted.
  const stopped = join(cluster.directory, 'stopped');
  cpSync(backup, stopped, { recursive: true });
  cutOffWrite(stopped);
  const looked = await cliInProcess(['verify', stopped, '--json']);
  expect(JSON.parse(looked.out)).toMatchObject({ ok: true, problems: [], unfinished: 3 });
  expect(looked.code).toBe(0);
  rmSync(backup, { recursive: true });
  expect(JSON.parse((await cliInProcess(['backup', stopped, backup, '--json'])).out)).toMatchObject({ ok: true });

  // An interrupted backup has its checkpoints, but no log after them.
  const part = join(cluster.directory, 'part-of-a-backup');
  cpSync(backup, part, { recursive: true });
  for (const file of readdirSync(part)) if (!/^(superblock|checkpoint)/.test(file)) rmSync(join(part, file));

  const elsewhere = join(cluster.directory, 'elsewhere');
  const other = await createCluster({ directory: elsewhere, settings: { checkpointInterval: interval } });
  try {
    // Two empty nodes would outvote the restored one, so they must refuse each other.
    rmSync(join(elsewhere, 'node-0'), { recursive: true });
    expect((await cliInProcess(['restore', backup, '--config', join(elsewhere, 'node-0.json')])).code).toBe(0);
    other.startAll();
    await waitFor('the restored node to report the mismatch', async () =>
      other.logTail(0).includes('restore all from one backup') ? true : undefined,
    );
    await Promise.all([0, 1, 2].map((replica) => other.signal(replica, 'SIGKILL')));

    const hashes = new Set<string>();
    for (let replica = 0; replica < 3; replica++) {
      const config = join(elsewhere, `node-${replica}.json`);
      rmSync(join(elsewhere, `node-${replica}`), { recursive: true });
      expect((await cliInProcess(['restore', part, '--config', config])).err).toContain('the copy is incomplete');
      const restored = await cliInProcess(['restore', backup, '--config', config, '--json']);
      const { ok, stateHash } = JSON.parse(restored.out) as { ok: boolean; stateHash: string };
      expect(ok).toBe(true);
      hashes.add(stateHash);
    }
    expect(hashes.size).toBe(1);
    other.startAll();
    await other.converged();
    expect(await ids(other.endpoints)).toEqual(count(32));
    await insert(other.endpoints, 32, 20);
    await other.converged();
    expect(JSON.parse((await cliInProcess(['verify', join(elsewhere, 'node-0'), '--json'])).out)).toMatchObject({
      ok: true,
    });

    // A restore under the old cluster id would fork its history.
    const config = JSON.parse(readFileSync(configOf(0), 'utf8')) as Record<string, unknown>;
    const forged = join(cluster.directory, 'forged.json');
    writeFileSync(forged, JSON.stringify({ ...config, dataDir: join(cluster.directory, 'forged') }));
    const refused = await cliInProcess(['restore', backup, '--config', forged, '--json']);
    expect(JSON.parse(refused.out)).toMatchObject({ ok: false, error: { code: 'SameCluster' } });
  } finally {
    await other.close();
  }
});

test('a fork shows the data as of one command, and leaves no files', async () => {
  const rows = [40, 41, 42].map((id) => ({ type: 'Insert', tenantId: 1, table: 't', row: { id, text: 'new' } }));
  const written = JSON.parse((await on('exec', JSON.stringify(rows))).out) as { op: number; position: number }[];
  // The commands share one op, so the fork ends inside an op.
  expect(new Set(written.map(({ op }) => op)).size).toBe(1);
  const basePort = await freeBasePort();
  const at = ['--at', String(written[1]?.position), '--base-port', String(basePort)];
  const fork = startCli(['fork', dataDir(1), ...at], { env: { TMPDIR: cluster.directory } });
  await fork.prints(upLine);
  const endpoints = [`ws://127.0.0.1:${basePort}`];
  const found = await ids(endpoints);
  expect(found.slice(-2)).toEqual([40, 41]);
  await insert(endpoints, 50, 1);
  expect(await ids(cluster.endpoints)).toEqual([...found, 42]);
  fork.child.kill('SIGINT');
  expect((await fork.ended).code).toBe(0);
  const copies = (): string[] => readdirSync(cluster.directory).filter((name) => name.startsWith('kimberlite-fork'));
  expect(copies()).toEqual([]);
  // Ctrl-C while the copy is being made.
  const cut = startCli(['fork', dataDir(1), ...at], { env: { TMPDIR: cluster.directory } });
  await waitFor('the copy to begin', async () => copies().length > 0 || undefined, { everyMs: 1 });
  cut.child.kill('SIGINT');
  await cut.ended;
  expect(copies()).toEqual([]);
  const ahead = await cli(['fork', dataDir(1), '--at', '999999', '--base-port', String(basePort)]);
  expect(ahead.err).toContain('The log ends at position');
  expect((await cli(['fork', dataDir(1), '--at', '1', '--base-port', String(basePort)])).err).toContain(
    'does not reach back that far',
  );
});
