import { readdirSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { type S3Server, startSeaweed } from '../../support/object-store.ts';
import { freePort } from '../../support/ports.ts';
import { weed } from '../../support/programs.ts';
import { until } from '../../support/wait.ts';
import { statusOf } from './fixture.ts';
import { takingTurns } from './standby-fixture.ts';
import { archiveTo } from './store-fixture.ts';

let server: S3Server;
beforeEach(async (context) => {
  server ??= await startSeaweed(weed.require(context));
});
afterAll(() => server?.stop());

const quick = ['--takeover-after', '5s'];
const overTimeoutMs = 7000;

test('a standby takes over from an archiver that is paused, cut off from the store, or lost with its spool', async () => {
  const { space, node, start, archive, shows, expectComplete } = await takingTurns(
    server,
    'faults',
    ...quick,
    '--verify-every',
    '1d',
  );
  const both = await Promise.all([start('a'), start('b')]);
  await until('one has verified', async () => Boolean((await archive())?.verification));
  const { archiver, verification } = await archive();
  const [first, second] = archiver === 'a' ? both : both.toReversed();
  await shows(first.name, second.name);
  await expectComplete();
  await sleep(overTimeoutMs);
  expect(second.command.out).not.toContain('following');

  first.command.child.kill('SIGSTOP');
  await expectComplete();
  first.command.child.kill('SIGCONT');
  await shows(second.name, first.name);

  second.link.fault = () => 'deny';
  await expectComplete();
  await until('the node names the archiver that cannot take over', async () =>
    (await statusOf(node)).warnings.some(({ message }) => message.includes(`on ${second.name} cannot take over`)),
  );
  second.link.fault = () => 'none';
  await shows(first.name, second.name);
  const logsOf = (name: string) =>
    readdirSync(space.path(name), { recursive: true }).filter((file) => /log-|unsent/.test(file));
  await expect.poll(() => logsOf(second.name), { timeout: 60_000 }).toEqual([]);

  first.link.fault = () => 'reset';
  for (let i = 0; i < 3; i++) await node.insert(20).then(node.checkpoint);
  await first.command.kill();
  rmSync(space.path(first.name), { recursive: true });
  await expectComplete();
  await shows(second.name);
  expect(both.flatMap(({ command }) => command.out.match(/verified the archive/g) ?? [])).toHaveLength(1);
  expect(verification.ok).toBe(true);
}, 300_000);

test('a standby leaves the store to an archiver without --standby, and claims nothing without the cluster', async () => {
  const { space, node, url, start, shows, expectComplete } = await takingTurns(server, 'mixed', ...quick);
  const nowhere = `ws://127.0.0.1:${await freePort()}`;
  const [lost, standby] = await Promise.all([start('lost', nowhere), start('a')]);
  await shows('a');
  const plain = archiveTo(space, url, ['--endpoints', node.endpoint, '--name', 'plain']);
  await shows('plain', 'a');
  await sleep(overTimeoutMs);
  await plain.stop();
  await expectComplete();
  await standby.stop();
  await sleep(2000);
  expect(lost.link.requests.filter((each) => !each.startsWith('GET'))).toEqual([]);
  await lost.stop();
}, 300_000);
