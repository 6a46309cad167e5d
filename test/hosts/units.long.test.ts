import { existsSync } from 'node:fs';
import { connect } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { cleanUp } from '../support/cleanup.ts';
import { accessOf, caughtUp, failureTimeoutMs } from './access.ts';
import { deployApp } from './app.ts';
import { setUpByTheManual, startArchiverByTheManual } from './by-the-manual.ts';
import type { TestHost } from './lab/host.ts';
import { labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';

const property = async (host: TestHost, unit: string, name: string) =>
  (await host.run(`systemctl show --value --property=${name} ${unit}`)).trim();

/** systemd leaves out without an error what a container does not permit, so this asks the kernel. */
async function expectSandbox(host: TestHost, unit: string): Promise<void> {
  const pid = await property(host, unit, 'MainPID');
  const status = await host.run(`cat /proc/${pid}/status`);
  for (const line of [/^NoNewPrivs:\t1$/m, /^Seccomp:\t2$/m, /^CapBnd:\t0+$/m, /^Uid:\t[1-9]/m])
    expect(status).toMatch(line);
  expect(await host.run(`findmnt --task ${pid} --noheadings --output OPTIONS /`)).toMatch(/^ro,/);
  expect(await property(host, unit, 'NRestarts')).toBe('0');
}

const signIn = `
  for (const step of ['up', 'in']) {
    const response = await fetch('https://db-0:7001/api/auth/sign-' + step + '/email', {
      method: 'POST',
      headers: { 'content-type': 'application/json', origin: 'https://db-0:7001' },
      body: JSON.stringify({ name: 'Ada', email: 'ada@example.com', password: 'correct horse' }),
    });
    console.log(response.status);
  }`;

test('the shipped units work in their sandbox', async () => {
  const lab = await labForTest();
  const [first, second, third] = lab.hosts;
  for (const host of lab.hosts)
    await host.run('chmod 777 /srv; install -D -m 600 <(echo GREETING=hello) /etc/kimberlite/secrets.env');
  await setUpByTheManual(lab, { flags: ['--deploys'], settings: `failureTimeoutMs: ${failureTimeoutMs}\n` });
  await startArchiverByTheManual(lab, third);
  const load = await CheckedLoad.start(lab);
  await load.planned('deploy', () => deployApp(lab, 'sandboxed'));

  const db = await connect(accessOf(lab));
  cleanUp(() => db.close());
  expect
    .soft((await db.tenant(1).functions().refusals({})).result)
    .toEqual({ writeElsewhere: 'EROFS', listHomes: 'EACCES', seeOtherProcesses: 'ENOENT' });
  expect(lab.hosts.filter((host) => existsSync(host.path('/tmp/from-action')))).toEqual([]);
  await db.tenant(1).functions().startGreeting({});
  await expect.poll(() => lab.journals(), { interval: 500 }).toContain('a greeting of 5 letters');
  expect(await second.run('NODE_EXTRA_CA_CERTS=/etc/kimberlite/ca.pem node --input-type=module', signIn)).toBe(
    '200\n200\n',
  );
  await expectSandbox(first, 'kimberlite');
  await expectSandbox(third, 'kimberlite-archiver');

  await load.planned('reload and restart', async () => {
    await second.run('rm /bin/kill; systemctl reload kimberlite');
    await first.run('systemctl stop kimberlite');
    expect(await property(first, 'kimberlite', 'Result')).toBe('success');
    await first.run('systemctl start kimberlite');
    await caughtUp(lab, 3);
  });
  await load.unplanned('crash and power cut', async () => {
    await second.run('systemctl kill --signal=KILL --kill-who=main kimberlite');
    await third.powerOff();
    await third.boot();
    await caughtUp(lab, 3);
  });
  await load.finish();
  await load.checkArchive(third.path('/var/lib/kimberlite-archiver/archive'));
  expect(await lab.journals(1000)).not.toMatch(/EPERM|EROFS|EACCES/);
});
