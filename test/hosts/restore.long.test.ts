import { cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type Database } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { accessOf, failureTimeoutMs, statusOf } from './access.ts';
import { deployApp } from './app.ts';
import { type Lab, labForTest } from './lab/lab.ts';
import { attempt } from './lab/program.ts';
import { archiveOf, interrupt } from './operator.ts';

const restore = ['cluster', 'restore'];
const notes = (db: Database) => db.tenant(1).table('notes');

async function withDatabase<T>(lab: Lab, use: (db: Database) => Promise<T>): Promise<T> {
  const db = await connect(accessOf(lab));
  return use(db).finally(() => db.close());
}

const idsIn = (lab: Lab) =>
  withDatabase(lab, async (db) => {
    const ids: number[] = [];
    for await (const { id } of notes(db).scan()) ids.push(id);
    return ids;
  });

/** Returns the write's position once the archive has it. */
async function writeArchived(lab: Lab, id: number): Promise<number> {
  const { position } = await withDatabase(lab, (db) => notes(db).insert({ id }));
  const archived = async () => JSON.parse(await lab.kimberlite('verify', ...archiveOf(lab), '--json')).position;
  await expect.poll(archived, { timeout: 60_000, interval: 1000 }).toBeGreaterThanOrEqual(position);
  return position;
}

/** Returns the HTTP status. */
async function sign(lab: Lab, step: 'up' | 'in'): Promise<string> {
  const origin = accessOf(lab).endpoints[0].replace('wss:', 'https:');
  const body = JSON.stringify({ name: 'Ada', email: 'ada@example.com', password: 'correct horse' });
  const request = JSON.stringify({ method: 'POST', headers: { 'content-type': 'application/json', origin }, body });
  const program = `fetch('${origin}/api/auth/sign-${step}/email', ${request}).then(({ status }) => console.log('' + status))`;
  const trust = `NODE_EXTRA_CA_CERTS=${lab.directory}/cluster/ca.pem`;
  return (await attempt(['env', trust, process.execPath, '-e', program])).out.trim();
}

test('a cluster goes back in time, and comes back on new hosts from an old copy of its directory', async () => {
  const lab = await labForTest();
  const path = (name: string) => join(lab.directory, name);
  const refusal = async (...args: readonly string[]) => {
    const { code, out, err } = await lab.cli(args);
    console.log(out + err);
    expect(code, out).toBe(1);
    return err;
  };
  const bucket = await lab.startBucket();
  const flags = ['--hosts', 'db-0,db-1,db-2', '--backup', bucket.url, '--set', `failureTimeoutMs=${failureTimeoutMs}`];
  await lab.kimberlite('cluster', 'up', ...flags);
  cpSync(path('cluster'), path('copy'), { recursive: true });
  const first = archiveOf(lab);
  await deployApp(lab, 'sandboxed');
  expect(await sign(lab, 'up')).toBe('200');
  await withDatabase(lab, (db) => db.tenant(1).createTable('notes', { columns: { id: 'int' }, primaryKey: ['id'] }));
  await writeArchived(lab, 1);
  const time = new Date().toISOString();
  const mistake = await writeArchived(lab, 2);

  const newHosts = ['--hosts', 'db-3,db-4,db-5'];
  for (const name of ['db-3', 'db-4', 'db-5']) await lab.add(name);
  expect(await refusal(...restore)).toContain('still running: its node is active on db-0');
  expect(await refusal(...restore, ...newHosts)).toContain('still running: a node answers');
  expect(await refusal(...restore, '--set-aside', '--at', '9999-01-01')).toContain('after the end of the archive');
  const key = readFileSync(path('cluster/backup.key'));
  await lab.kimberlite('backup', '--new-key', 'other.key');
  renameSync(path('other.key'), path('cluster/backup.key'));
  expect(await refusal(...restore, '--set-aside')).toMatch(/No key in .*backup.key decrypts/);
  writeFileSync(path('cluster/backup.key'), key);

  const goBack = [...restore, '--set-aside', '--at', time];
  await interrupt(lab, goBack, () => existsSync(lab.host('db-0').path('/var/lib/kimberlite/unfinished-restore')));
  await lab.kimberlite('cluster', 'up');
  expect(await idsIn(lab)).toEqual([1, 2]);
  await interrupt(lab, goBack, () => existsSync(path('cluster/restoring.json')));
  expect(await refusal('cluster', 'up')).toContain('Run the same `kimberlite cluster restore` again');
  const output = await lab.kimberlite(...goBack);
  console.log(output);
  expect(output).toContain('kimberlite work release --cluster cluster');
  expect(await idsIn(lab)).toEqual([1]);
  expect(await lab.host('db-1').run('ls /var/lib/kimberlite')).toMatch(/^node-1\nset-aside-\w+-node-1\n$/);
  await lab.kimberlite('work', 'release', '--cluster', 'cluster');
  await writeArchived(lab, 3);
  expect(await refusal(...restore, '--cluster', 'copy', ...newHosts)).toContain('still running');

  for (const name of ['db-0', 'db-1', 'db-2']) await lab.host(name).destroy();
  rmSync(path('cluster'), { recursive: true });
  renameSync(path('copy'), path('cluster'));
  for (const name of Object.keys(bucket.env)) delete lab.env[name];
  await interrupt(lab, [...restore, ...newHosts], /\] db-3: configure/);
  console.log(await lab.kimberlite('cluster', 'up'));
  expect(await idsIn(lab)).toEqual([1, 3]);
  expect(await sign(lab, 'in')).toBe('200');
  expect((await statusOf(lab)).replicas.flatMap(({ warnings }) => warnings ?? []).map(({ code }) => code)).toContain(
    'work-held',
  );
  Object.assign(lab.env, bucket.env);
  await writeArchived(lab, 4);
  const kept = JSON.parse(await lab.kimberlite('verify', ...first, '--json'));
  expect(kept.position).toBeGreaterThanOrEqual(mistake);

  await bucket.stop();
  expect(await refusal(...restore, '--set-aside')).toContain('is unavailable');
  expect(await idsIn(lab)).toEqual([1, 3, 4]);
});
