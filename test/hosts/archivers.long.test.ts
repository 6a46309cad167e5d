import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { credentials } from '../support/object-store.ts';
import { caughtUp, failureTimeoutMs, statusOf } from './access.ts';
import { type Lab, labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';

const unit = 'kimberlite-archiver';
const create = ['cluster', 'up', '--hosts', 'db-0,db-1,db-2', '--set', `failureTimeoutMs=${failureTimeoutMs}`];
const patiently = { timeout: 150_000, interval: 500 };

/** As the primary knows them. */
async function archivesOf(lab: Lab) {
  const { replicas } = await statusOf(lab);
  return replicas.find(({ role, health }) => role === 'primary' && health?.hasQuorum)?.archives ?? [];
}

const archiveArgs = async (lab: Lab) => [(await archivesOf(lab))[0].location, '--key-file', 'cluster/backup.key'];

test('another host takes the archive over without a gap', { timeout: 1_200_000 }, async () => {
  const lab = await labForTest();
  const { url } = await lab.startBucket();
  await lab.kimberlite(...create, '--backup', url);
  expect(await lab.kimberlite('status', '--cluster', 'cluster')).toMatch(
    /db-\d archives to .*, with db-\d, db-\d standing by/,
  );
  const load = await CheckedLoad.start(lab);
  const archiver = async () => (await archivesOf(lab))[0]?.archiver;
  const fault = async (what: string, begin, end?): Promise<void> => {
    await expect.poll(archiver, patiently).toBeTruthy();
    const name = await archiver();
    await load.unplanned(`the archiver is ${what}`, async () => {
      await begin(lab.host(name));
      await expect.poll(async () => (await archiver()) ?? name, patiently).not.toBe(name);
    });
    if (end === undefined) return;
    await end(lab.host(name));
    await caughtUp(lab, 3);
    await expect.poll(async () => (await archivesOf(lab))[0]?.standbys, patiently).toContain(name);
  };
  const run = (script: string) => (host) => host.run(script);
  // The rules cover only the archiver's user, so the node keeps working.
  const block = (verb: string, rule: string) =>
    run(`u=$(id -u ${unit}); ip rule ${verb} pref 1 uidrange $u-$u ipproto 6 ${rule} blackhole`);
  for (const host of ['db-0', 'db-1', 'db-2'])
    await lab.host(host).run('ip rule add pref 2 lookup local; ip rule delete pref 0');

  await fault('stopped', run(`systemctl stop ${unit}`), run(`systemctl start ${unit}`));
  await fault('paused', run(`systemctl kill -s STOP ${unit}`), run(`systemctl kill -s CONT ${unit}`));
  await fault('cut off from the bucket', block('add', 'dport 9000'), block('delete', 'dport 9000'));
  await fault('cut off from the nodes', block('add', 'dport 7000-8999'), block('delete', 'dport 7000-8999'));
  await fault('destroyed', (host) => host.destroy());
  await load.finish();
  await load.checkArchive(...(await archiveArgs(lab)));
  expect((await archivesOf(lab))[0].verification).toMatchObject({ ok: true });
});

test('`up` checks the bucket, keeps the key, and changes or removes the backup', { timeout: 1_200_000 }, async () => {
  const lab = await labForTest();
  const { url } = await lab.startBucket();
  const file = (name: string): string => join(lab.directory, 'cluster', name);
  const read = (name: string): string => readFileSync(file(name), 'utf8');
  const edit = (from: string | RegExp, to: string) =>
    writeFileSync(
      file('cluster.yaml'),
      read('cluster.yaml').replace(from, () => to),
    );
  const host = lab.host('db-0');
  const wrongKey = { env: { AWS_SECRET_ACCESS_KEY: 'wrong' } };

  expect((await lab.cli([...create, '--backup', url], wrongKey)).err).toContain('refused a request');
  expect((await lab.cli([...create, '--backup', 's3://missing/app'])).err).toContain('NoSuchBucket');
  expect([existsSync(file('')), existsSync(host.path('/etc/kimberlite'))]).toEqual([false, false]);

  expect(await lab.kimberlite(...create, '--backup', url)).not.toContain(credentials.secretKey);
  await lab.kimberlite('verify', ...(await archiveArgs(lab)));
  expect(
    await host.run(`runuser -u kimberlite -- sh -c 'cat /etc/${unit}/* /var/lib/${unit}/*/id' 2> /dev/null || true`),
  ).toBe('');
  expect((await lab.cli(['cluster', 'up'], wrongKey)).out).toContain('Nothing to do');
  expect((await lab.cli(['cluster', 'up', '--renew-backup-credentials'], wrongKey)).code).toBe(1);
  expect(read('backup-store.json')).toContain(credentials.secretKey);

  const key = read('backup.key');
  rmSync(file('backup.key'));
  // The third step refuses while an archiver uses a token of the old key.
  for (let step = 0; step < 3; step++) {
    await lab.kimberlite('rotate', 'signing-key', '--cluster', 'cluster');
    await lab.kimberlite('cluster', 'up');
    await caughtUp(lab, 3);
  }
  expect(read('backup.key')).toBe(key);
  expect(await host.run(`cat /etc/${unit}/archiver.token`)).toBe(read('archiver.token'));

  const moved = `${url} "$HOME" %n 'é\``;
  edit(url, JSON.stringify(moved));
  await lab.kimberlite('cluster', 'up');
  expect(await archivesOf(lab)).toMatchObject([{ location: expect.stringContaining(`${moved}/`) }]);
  await lab.kimberlite('verify', ...(await archiveArgs(lab)));

  edit(/^backup:.*\n( +.*\n)*/m, '');
  await lab.kimberlite('cluster', 'up');
  expect(await archivesOf(lab)).toEqual([]);
  expect(await host.run(`ls -A /etc/${unit}; systemctl is-active ${unit} || true`)).toBe('inactive\n');
  expect(read('backup.key')).toBe(key);
});
