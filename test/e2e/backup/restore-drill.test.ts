import { readdirSync, readFileSync } from 'node:fs';
import { rehearseRestore } from '@kimberlite/backup';
import { expect, test } from 'vitest';
import { planNodes, serve } from '../../support/nodes.ts';
import { drillSetup } from './drill-fixture.ts';
import { eraseLog, metricOf, singleNode, statusOf } from './fixture.ts';

test('an idle cluster loses nothing, and its status keeps the pass across a restart', async () => {
  const { space, node, live, drill, backUp, copies } = await drillSetup();
  await backUp();
  const files = () =>
    readdirSync(space.path('archive')).map((name) => readFileSync(space.path('archive', name), 'hex'));
  const [before, { stateHash, position }] = [files(), await statusOf(node)];
  expect((await space.cli('status', ...live)).out).toContain('No restore drill has passed yet');

  const report = await drill('--max-loss', '0s', '--report', 'page.html');
  expect(report).toMatchObject({ problems: [], code: 0, verdict: 'pass', lossMs: 0, recordedOn: [0] });
  expect(report.hashes).toEqual({ position, restored: stateHash, live: stateHash, source: 'node' });
  expect(readFileSync(space.path('page.html'), 'utf8')).toContain('Recovery time');
  expect([files(), copies(), (await statusOf(node)).position]).toEqual([before, [], position]);

  await node.running.stop();
  await serve(node);
  expect((await space.json('status', ...live)).restoreDrill).toMatchObject({
    recoveryMs: report.recoveryMs,
    lossMs: 0,
  });
  expect((await space.cli('status', ...live)).out).toContain('A restore drill last passed at');
  expect(await metricOf(node, 'restore_drill_last_success_timestamp_seconds')).toBeGreaterThan(0);
});

test('a rehearsal is compared with a cluster that has moved on, or has trimmed its log', async () => {
  const { space, node, backUp } = await drillSetup();
  await backUp();
  const archived = await statusOf(node);
  const compare = async () => {
    const [{ config }] = await planNodes(space.path(), 1);
    const reporter = { note() {}, progress() {}, endProgress() {} };
    const options = { endpoints: { urls: [node.endpoint] }, reporter, signal: new AbortController().signal };
    return (await rehearseRestore(space.path('archive'), [config], options)).comparison.value;
  };
  await node.insert(2);
  const { stateHash } = await statusOf(node);
  expect(await compare()).toMatchObject({
    hashes: { restored: stateHash, live: stateHash, source: 'node' },
    loss: { firstOp: archived.op + 1, isExact: true },
  });
  await eraseLog(node);
  expect(await compare()).toMatchObject({
    hashes: { restored: archived.stateHash, live: archived.stateHash, source: 'archive' },
    loss: { isExact: false },
  });
});

test("a wrong key, another cluster's archive and wrong usage fail before anything is restored", async () => {
  const { space, node, live, backUp } = await drillSetup();
  for (const name of ['key', 'other']) await space.cli('backup', '--new-key', name);
  await backUp('--key-file', 'key');
  const drill = (...args: string[]) => space.cli('drill', 'restore', ...args);
  const failure = (text: RegExp) => ({ code: 1, out: expect.stringMatching(text) });
  expect(await drill('archive', ...live, '--key-file', 'other')).toMatchObject(failure(/FAIL restore .*key/));
  const other = await singleNode(space);
  expect(await drill('archive', '--endpoints', other.endpoint, '--key-file', 'key')).toMatchObject(
    failure(/The archive is of cluster \w+, but the nodes are of/),
  );
  expect(await drill(node.config.dataDir, ...live)).toMatchObject(failure(/is not an archive/));
  expect(await drill('archive', ...live, '--rounds', '2')).toMatchObject({ code: 2 });
  expect((await statusOf(node)).restoreDrill).toBeUndefined();
});
