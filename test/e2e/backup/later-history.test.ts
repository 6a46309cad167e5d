import { readFileSync } from 'node:fs';
import { connect } from '@kimberlite/client';
import { defineSchema } from '@kimberlite/functions';
import { expect, it } from 'vitest';
import { defineAuth } from '../../../packages/better-auth/src/index.ts';
import { CarryOverImport } from '../../../packages/import-export/src/commands/carry-over.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { startCli } from '../../support/cli.ts';
import { clientOf, serve } from '../../support/nodes.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';
import { followHere, restoreOne, singleNode, statusOf, workspace } from './fixture.ts';

const generated = { columns: { id: { type: 'int', generated: 'id' } }, primaryKey: ['id'] } as const;
const rowsOf = async (db, table: string, tenantId = 1) => (await db.query({ tenantId, table })).rows;

async function nextId(db, table: string): Promise<number> {
  await db.exec({ type: 'CreateTable', tenantId: 1, table, ...generated, ifNotExists: true });
  return (await db.tenant(1).table(table).insert({}, { returning: true })).row.id;
}

async function nodeIn(version: number, space = workspace()) {
  const node = await singleNode(space, { protocolVersionMax: String(version) });
  await until('the version is in force', async () => (await statusOf(node)).versionInForce === version);
  return node;
}

async function restored(space, from: string, position: number) {
  const { node, answer } = await restoreOne(space, from, '--at', String(position));
  expect(answer).toMatchObject({ ok: true, position });
  const running = await serve(node);
  return { ...node, running, db: await clientOf([node]) };
}

it('a restore, a fork and an export keep the ids and sign-outs of a tenant that no later base has', {
  timeout: 120_000,
}, async () => {
  const space = workspace();
  const node = await nodeIn(6, space);
  const { db } = node;
  const archiver = followHere(space, node, { baseEveryMs: 200 });
  await until('the archive has a base', () => archiver.saw('base'));
  await nextId(db, 'users');
  const target = await node.insert(1);
  await nextId(db, 'users');
  await db.exec({ type: 'SignOut', tenantId: 1, sessions: ['ended'] });
  // These share one request.
  await Promise.all(
    [{ type: 'CreateTable', ...generated }, { type: 'Insert', row: { id: 40 } }, { type: 'DropTable' }].map((command) =>
      db.exec({ tenantId: 1, table: 'brief', ...command }),
    ),
  );
  const { op } = await db.exec({ type: 'DeleteTenant', tenantId: 1 });
  await until('a base follows the deletion', async () => {
    await node.checkpoint();
    return archiver.events.some((each) => each.event === 'base' && each.op > op);
  });
  await archiver.stop();

  const expectKept = async (client) => {
    expect(await rowsOf(client, 'users')).toEqual([{ id: 1 }]);
    expect([await nextId(client, 'users'), await nextId(client, 'brief')]).toEqual([3, 41]);
    expect(await rowsOf(client, '$signOuts')).toMatchObject([{ kind: 'session', name: 'ended' }]);
  };

  // A deploy may have created the tenant and its tables again.
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('users', generated);
  await space.cli('export', '--backup', 'archive', '--at', String(target), '--tenant', '1', '--out', 'one.jsonl');
  expect(await space.json('import', 'one.jsonl', '--endpoints', node.endpoint)).toMatchObject({ ok: true });
  await expectKept(db);
  await node.running.stop();

  const second = await restored(space, 'archive', target);
  await expectKept(second.db);
  await second.running.stop();

  const port = await freeBasePort();
  const fork = startCli(['fork', space.path('archive'), '--at', String(target), '--base-port', String(port)]);
  const copy = await connect({ endpoints: [`ws://127.0.0.1:${port}`], connectTimeoutMs: 90_000 });
  cleanUp(() => copy.close());
  await expectKept(copy);
  fork.child.kill('SIGTERM');
  await fork.ended;
});

it.each([
  [6, 'session', 'expiresAt', 'token'],
  [3, 'logins', 'expires_at', 'secret'],
])("a restore of protocol %i lets better-auth's deleted rows of %s expire", async (version, name, expiresAt, token) => {
  const space = workspace();
  const node = await nodeIn(version, space);
  const tenant = node.db.tenant(1);
  await tenant.migrate(defineSchema(defineAuth({ session: { modelName: name, fields: { expiresAt, token } } }).tables));
  const times = { createdAt: 1, updatedAt: 1 };
  await tenant.table('user').insert({ id: 'ada', name: 'Ada', email: 'ada@example.com', ...times });
  for (const id of ['ended', 'open']) {
    await tenant.table(name).insert({ id, [token]: id, [expiresAt]: 9, userId: 'ada', ...times });
    await tenant.table('verification').insert({ id, identifier: id, value: id, expiresAt: 9, ...times });
  }
  const target = await node.insert(1);
  await node.running.stop();
  const upgraded = await serve({ ...node, config: { ...node.config, protocolVersionMax: 6 } });
  await until('the node has upgraded', async () => (await statusOf(node)).versionInForce === 6);
  const later = await clientOf([node]);
  for (const table of [name, 'verification']) await later.tenant(1).table(table).delete({ id: 'ended' });
  await later.exec({ type: 'SignOut', tenantId: 1, sessions: ['ended'] });
  await upgraded.stop();
  const { db } = await restored(space, node.config.dataDir, target);
  expect(await rowsOf(db, name)).toMatchObject([{ [expiresAt]: 0 }, { [expiresAt]: 9 }]);
  expect(await rowsOf(db, 'verification')).toMatchObject([{ expiresAt: 0 }, { expiresAt: 9 }]);
});

it("an export keeps revocations with their times, and one tenant's file names no other user", async () => {
  const space = workspace();
  const source = await nodeIn(6, space);
  for (const members of [{ tokenId: 'stolen' }, { subject: 'mallory' }, { subject: 'eve', forTenant: 2 }])
    await source.db.exec({ type: 'RevokeTokens', ...members });
  for (const page of ['a', 'b'])
    await source.db.exec({ type: 'SignOut', tenantId: 1, sessions: Array.from({ length: 900 }, (_, i) => page + i) });
  await source.db.exec({ type: 'SignOut', tenantId: 1, subject: 'ada' });
  await source.insert(1);
  await space.cli('export', '--endpoints', source.endpoint, '--out', 'all.jsonl');
  const one = await space.cli('export', '--endpoints', source.endpoint, '--tenant', '1');
  const revocations = await rowsOf(source.db, '$revocations', 0);
  await source.running.stop();
  const target = await nodeIn(6);
  await space.cli('import', 'all.jsonl', '--endpoints', target.endpoint);
  expect(await rowsOf(target.db, '$revocations', 0)).toEqual(revocations);
  const { out } = await space.cli('export', '--endpoints', target.endpoint);
  expect(out).toBe(readFileSync(space.path('all.jsonl'), 'utf8'));
  expect(out.match(/"session"/g)).toHaveLength(1800);

  expect(one.out.match(/mallory|stolen|subjectHash/g)).toEqual(['subjectHash', 'stolen']);

  await target.running.stop();
  const held = await nodeIn(5);
  const { code, err } = await space.cli('import', 'all.jsonl', '--endpoints', held.endpoint);
  expect([code, err]).toEqual([0, expect.stringContaining('protocol version 6')]);
  expect(await rowsOf(held.db, 't')).toHaveLength(1);
});

it('an import does not revoke its own token', async () => {
  const { db } = await nodeIn(6);
  const notes: string[] = [];
  const carried = new CarryOverImport(
    { subject: 'admin', issuedAtMs: 1, tenantId: 'all' },
    { note: (text) => notes.push(text) },
  );
  const revocations = ['admin', 'ada'].map((subject) => ['subject', subject, 5_000, null]);
  await carried.send(db, { type: 'CarryOver', tenantId: 0, revocations }, {});
  expect(await rowsOf(db, '$revocations', 0)).toMatchObject([{ value: 'ada' }]);
  expect(notes).toEqual([expect.stringContaining('own token')]);
});

it('a state of protocol 1 takes the later ids and sign-outs, and stays sound', async () => {
  const space = workspace();
  const node = await nodeIn(1, space);
  const target = await node.insert(1);
  await node.running.stop();
  const upgraded = await serve({ ...node, config: { ...node.config, protocolVersionMax: 6 } });
  await until('the node has upgraded', async () => (await statusOf(node)).versionInForce === 6);
  const later = await clientOf([node]);
  await nextId(later, 'users');
  await later.createTenant({ tenantId: 2, name: 'two' });
  await later.exec({ type: 'SignOut', tenantId: 1, subject: 'ada' });
  await upgraded.stop();
  const { db, config, ...second } = await restored(space, node.config.dataDir, target);
  expect([await nextId(db, 'users'), await rowsOf(db, '$signOuts')]).toMatchObject([2, [{ name: 'ada' }]]);
  await db.createTenant({ tenantId: 2, name: 'other' });
  const { op } = await db.exec({ type: 'Checkpoint' });
  await until('the checkpoint is durable', async () => (await statusOf(second)).checkpoint >= op);
  await second.running.stop();
  expect(await space.json('verify', config.dataDir)).toMatchObject({ ok: true });
});
