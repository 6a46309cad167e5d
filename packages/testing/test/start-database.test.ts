import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { connect, type Database } from '@kimberlite/client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startDatabase, type TestDatabase, type TestDatabaseOptions } from '../src/index.ts';

async function start(options?: TestDatabaseOptions): Promise<TestDatabase> {
  const db = await startDatabase(options);
  onTestFinished(() => db.close());
  return db;
}

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-testing-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function createNotes(db: Database) {
  await db.createTenant({ tenantId: 1, name: 'clinic' });
  await db.tenant(1).createTable('notes', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  return db.tenant(1).table('notes');
}

test('each database in memory is separate, runs the newest protocol and stops with its client', async () => {
  const [db, other] = await Promise.all([start({ ints: 'bigint' }), start()]);
  expect((await db.status()).replicas).toMatchObject([{ versionInForce: protocolVersion, dataDir: '(memory)' }]);
  const notes = await createNotes(db);
  await notes.insert({ id: 1, text: 'a' });
  expect(await notes.get({ id: 1 })).toEqual({ id: 1n, text: 'a' });
  await expect(other.tenant(1).table('notes').query()).rejects.toMatchObject({ code: 'TenantNotFound' });
  await db[Symbol.asyncDispose]();
  await expect(connect({ endpoints: [db.endpoint], connectTimeoutMs: 100 })).rejects.toThrow('ECONNREFUSED');
});

test('memory holds several log segments and a checkpoint, without an error', async () => {
  const log: string[] = [];
  const db = await start({ onLog: (level, message) => log.push(`${level}: ${message}`) });
  const notes = await createNotes(db);
  const text = 'x'.repeat(50_000);
  await Promise.all(Array.from({ length: 200 }, (_, id) => notes.insert({ id, text })));
  const { op } = await db.exec({ type: 'Checkpoint' });
  const hasCheckpoint = async () => (await db.status()).replicas.some((row) => row.reachable && row.checkpoint >= op);
  await vi.waitUntil(hasCheckpoint, { timeout: 30_000 });
  expect(await notes.get({ id: 199 })).toEqual({ id: 199, text });
  expect(log).toContainEqual(expect.stringContaining('is starting'));
  expect(log.filter((line) => line.startsWith('error'))).toEqual([]);
});

test('a directory keeps its data, and serves one node at a time', async () => {
  const directory = join(temporary(), 'new', 'data');
  const first = await start({ directory });
  await (await createNotes(first)).insert({ id: 1, text: 'kept' });
  await expect(startDatabase({ directory })).rejects.toThrow('in use');
  await first.close();
  const second = await start({ directory });
  expect(await second.tenant(1).table('notes').get({ id: 1 })).toEqual({ id: 1, text: 'kept' });
  await second.close();

  writeFileSync(join(directory, 'cluster-id'), 'a'.repeat(32));
  // Twice: the first failure must release the directory.
  for (let i = 0; i < 2; i++) await expect(startDatabase({ directory })).rejects.toThrow('cluster');
});

test('a directory with other files is refused and left alone', async () => {
  const directory = temporary();
  writeFileSync(join(directory, 'superblock'), '');
  await expect(startDatabase({ directory })).rejects.toThrow('was not created by startDatabase');
  expect(readdirSync(directory)).toEqual(['superblock']);
});

test.each([
  [{ dataDir: 'data' }, 'dataDir is not an option'],
  ['data', 'pass an object'],
  [{ directory: '' }, 'directory must be a path'],
  [{ allowedOrigins: ['localhost'] }, 'allowedOrigins'],
  [{ timeoutMs: -1 }, 'timeoutMs'],
])('%j is refused', async (options, message) => {
  await expect(startDatabase(options as TestDatabaseOptions)).rejects.toThrow(message);
});
