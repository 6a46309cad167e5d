import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { findNode, lockHosts, Ssh } from '../../packages/operations/dist/hosts/index.js';
import { cleanUp } from '../support/cleanup.ts';
import { labForTest } from './lab/lab.ts';
import { home } from './lab/host.ts';
import { run } from './lab/program.ts';

function login(name: string) {
  const ssh = new Ssh();
  cleanUp(() => ssh.close());
  return ssh.host(name);
}

test("OpenSSH's and sudo's refusals come with a remedy", async () => {
  const [machine] = (await labForTest(1)).hosts;
  await machine.run('echo "printf hello; printf oops >&2" >/home/alice/.bashrc');
  const host = login('db-0');
  // More than sshd allows on one connection.
  const results = await Promise.all(Array.from({ length: 40 }, () => host.run(['id', '-un'])));
  expect.soft(results).toEqual(Array(40).fill({ code: 0, stdout: 'root\n', stderr: '' }));
  const [banner] = await once(connect(await host.tunnel('127.0.0.1', 22), '127.0.0.1'), 'data');
  expect.soft(String(banner)).toMatch(/^SSH-2/);

  await machine.run('rm /usr/bin/node');
  expect.soft(await findNode(host)).toBe('/opt/node/bin/node');
  await machine.run('chmod 700 /opt/node');
  expect.soft(await findNode(host).catch(String)).toContain('/opt/node/bin/node is out of reach');

  const failure = () => login('db-0').run(['true']).catch(String);
  await machine.run("sed -i 's/NOPASSWD: //' /etc/sudoers.d/alice");
  expect.soft(await failure()).toContain('NOPASSWD');
  await machine.run('rm /home/alice/.ssh/authorized_keys');
  expect.soft(await failure()).toContain('ssh-add');
  await machine.run(
    'cd /etc/ssh; rm ssh_host_ed*; ssh-keygen -qt ed25519 -N "" -f ssh_host_ed25519_key; systemctl restart ssh',
  );
  expect.soft(await failure()).toMatch(/has changed[^]*ssh-keygen -f .* -R .db-0.`/);
  await run(['ssh-keygen', '-f', `${home}/.ssh/known_hosts`, '-R', 'db-0']);
  expect.soft(await failure()).toContain('is unknown');
});

test('a holder that is cut off stops, and its lock ends', async () => {
  const [machine] = (await labForTest(1)).hosts;
  const host = login('db-0');
  const lock = await lockHosts([host], { purpose: 'first', leaseMs: 10_000 });
  await expect(lockHosts([login('db-0')], { purpose: 'second' })).rejects.toThrow('`first` on');
  await machine.setLink('down');
  await expect(lock.guard(host).run(['true'])).rejects.toThrow('Cannot reach db-0');
  expect(lock.assertHeld).toThrow('lost its lock');
  await machine.run('flock -n /run/kimberlite-lock/holder true');
  await lock.release();
});
