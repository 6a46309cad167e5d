import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { Browser, screenshot, trustFlag } from '../support/browser.ts';
import { freePort } from '../support/ports.ts';
import { startProcess } from '../support/process.ts';
import { startReceiver, webhookSecret } from '../support/webhook-receiver.ts';
import { failureTimeoutMs } from './access.ts';
import { labForTest, workstation } from './lab/lab.ts';

const delaySeconds = 15;

test('the operator of a cluster from `up` gets its warnings, and opens its dashboard through ssh', async () => {
  const lab = await labForTest();
  const receiver = await startReceiver(workstation);
  const file = (name: string) => join(lab.directory, name);
  const spec = file('cluster/cluster.yaml');
  let printed = '';
  const run = async (expected: number, ...args: string[]): Promise<string> => {
    const { code, out, err } = await lab.cli([...args, '--cluster', 'cluster']);
    printed += out + err;
    expect(code, out + err).toBe(expected);
    return out;
  };
  const edit = (from: RegExp, to: string) => writeFileSync(spec, readFileSync(spec, 'utf8').replace(from, to));

  writeFileSync(file('hook'), receiver.url);
  const settings = [`failureTimeoutMs=${failureTimeoutMs}`, `webhookDelaySeconds=${delaySeconds}`, 'clientsMax=500'];
  const up = ['cluster', 'up', '--hosts', 'db-0,db-1,db-2', ...settings.flatMap((each) => ['--set', each])];
  await run(1, ...up, '--webhook-file', receiver.url);
  await run(0, ...up, '--webhook-file', 'hook');
  rmSync(file('hook'));
  expect(statSync(file('cluster/webhook.url')).mode & 0o077).toBe(0);
  expect(await run(0, 'cluster', 'up')).toContain('Nothing to do');
  await run(0, 'status', '--test-webhook');

  const port = await freePort();
  const tunnel = startProcess('ssh', ['-D', `${port}`, 'db-0', 'echo open; sleep 600']);
  const browser = new Browser();
  onTestFinished(() => Promise.all([browser.stop(), tunnel.kill()]));
  await tunnel.prints('open');
  const trust = trustFlag(...[0, 1, 2].map((n) => readFileSync(file(`cluster/node-${n}.pem`), 'utf8')));
  await browser.start('dark', [`--proxy-server=socks5://127.0.0.1:${port}`, trust]);
  const { urls, token } = JSON.parse(await run(0, 'dashboard', '--json'));
  const { page } = await browser.visit(`${urls[0]}/`, '#token');
  await page.getByLabel('Access token').fill(token);
  await page.keyboard.press('Enter');
  await page.getByText('3 of 3 are normal').waitFor();
  await screenshot(page, 'dashboard-through-ssh');
  for (const [name, text] of [
    ['Work', 'No timer or action'],
    ['Logs', 'printed nothing'],
  ]) {
    await page.getByRole('link', { name }).click();
    await page.getByText(text).waitFor();
  }
  await page.close();

  await receiver.gets('no-backup');
  edit(/clientsMax: .*/, 'clientsMax: 600');
  expect(await run(0, 'cluster', 'up')).toContain('restart');
  await sleep(2500 * delaySeconds);
  expect(receiver.messages.map(({ code }) => code)).toEqual(['test', 'test', 'test', 'no-backup']);

  const lost = lab.hosts.slice(0, 2);
  await Promise.all(lost.map((host) => host.powerOff()));
  await receiver.gets('writes-stopped');
  await Promise.all(lost.map((host) => host.boot()));
  await receiver.gets('writes-stopped', 'resolved');
  expect(receiver.messages).toHaveLength(6);

  edit(/^webhook: .*/m, `webhook: ${receiver.url}`);
  await run(1, 'cluster', 'up');
  edit(/^webhook: .*/m, '');
  expect(await run(0, 'cluster', 'up')).not.toContain('restart');
  expect(await run(1, 'status', '--test-webhook')).toContain('webhookFile is not set');
  for (const host of lab.hosts) {
    expect(existsSync(host.path('/etc/kimberlite/webhook.url'))).toBe(false);
    printed += await host.journal();
  }
  expect(printed).not.toContain(webhookSecret);
});
