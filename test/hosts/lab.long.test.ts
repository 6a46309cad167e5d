import { resolve4 } from 'node:dns/promises';
import { expect, test } from 'vitest';
import { domain, labForTest } from './lab/lab.ts';
import { run } from './lab/program.ts';

test('a host keeps its files through a power cut, and its replacement is empty', async () => {
  const lab = await labForTest(2);
  const [first, second] = lab.hosts;
  await run(['ssh', 'db-0', 'npm --version && sudo touch /srv/mark']);
  await first.powerOff();
  await first.boot();
  expect([await first.run('ls /srv'), await second.run('ls /srv')]).toEqual(['mark\n', '']);
  await first.destroy();
  await lab.add('db-0');
  expect(await run(['ssh', 'db-0', 'ls /srv'])).toBe('');
  expect((await resolve4(domain)).sort()).toEqual([first.address, second.address]);
});

test('a lab has no route outside, and a host has neither the checkout nor writable kernel settings', async () => {
  const [host] = (await labForTest(1)).hosts;
  for (const routes of [await run(['ip', 'route']), await host.run('ip route')])
    expect(routes).toMatch(/^10\.77\.0\.0\/24 .*\n$/);
  expect((await host.attempt(`test -e '${import.meta.dirname}'`)).code).toBe(1);
  for (const path of ['/proc/sys', '/sys']) expect(await host.run(`findmnt -no OPTIONS ${path}`)).toMatch(/^ro,/);
  expect(await host.run('systemctl is-system-running --wait')).toBe('running\n');
});
