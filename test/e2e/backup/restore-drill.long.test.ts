import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { drillSetup } from './drill-fixture.ts';
import { statusOf } from './fixture.ts';
import { archiveTo } from './store-fixture.ts';

const workloadWith = (invariant: string): string => `import { defineWorkload } from 'kimberlite/drill';
export default defineWorkload({ step() {}, invariants: { 'ids are small': ${invariant} } });`;

test('a busy cluster passes under a wrong clock, and fails once its archiver has stopped', async () => {
  const { space, node, live, drill } = await drillSetup();
  await space.cli('backup', '--new-key', 'key');
  space.env['KIMBERLITE_BACKUP_KEY_FILE'] = space.path('key');
  const archiver = archiveTo(space, 'archive', live);
  await archiver.reaches(1);
  writeFileSync(space.path('skew.cjs'), 'const { now } = Date; Date.now = () => now() + 3_600_000;');
  space.env['NODE_OPTIONS'] = `--require ${space.path('skew.cjs')}`;
  let hasEnded = false;
  const running = drill().finally(() => (hasEnded = true));
  await until('the drill ends', () => node.insert(1).then(() => hasEnded), 240_000);
  const report = await running;
  expect(report).toMatchObject({ problems: [], warnings: [], code: 0, hashes: { source: 'node' } });
  expect(report.lossMs).toBeLessThan(60_000);
  const { restoreDrill } = await statusOf(node);
  expect(restoreDrill.passedAtMs).toBeLessThanOrEqual(Date.now());

  await archiver.stop();
  await node.insert(1);
  expect(await drill()).toMatchObject({ code: 1, failed: ['ArchiveStale'] });
  expect((await statusOf(node)).restoreDrill).toEqual(restoreDrill);
});

test('damage fails the drill, also in a file that the restore does not need', async () => {
  const { space, drill, backUp, copies } = await drillSetup();
  await backUp();
  for (const prefix of ['log-', 'base-', 'archive.copy']) {
    const name = readdirSync(space.path('archive')).find((each) => each.startsWith(prefix));
    const intact = readFileSync(space.path('archive', name));
    writeFileSync(space.path('archive', name), intact.with(-20, intact.at(-20) ^ 1));
    expect(await drill()).toMatchObject({
      code: 1,
      failed: ['BackupDamaged'],
      problems: [expect.stringContaining(name)],
    });
    writeFileSync(space.path('archive', name), intact);
  }
  expect(copies()).toEqual([]);
});

test('objectives, invariants and a cluster that is down each fail it', async () => {
  const { space, node, drill, backUp } = await drillSetup();
  await backUp();
  await node.insert(1);
  writeFileSync(space.path('strict.ts'), workloadWith("(state) => state.rows('t', { where: { id: { gt: 5 } } })"));
  const report = await drill('--max-loss', '0s', '--max-recovery', '1s', '--workload', 'strict.ts');
  const late = report.recoveryMs > 1000 ? ['ObjectiveMissed'] : [];
  expect(report.failed).toEqual([...late, 'ObjectiveMissed', 'InvariantFailed', 'ArchiveStale']);
  expect(report.problems.join()).toMatch(/"ids are small" .* fails in tenant 1/);
  expect(await drill('--workload', 'absent.ts')).toMatchObject({ code: 1, error: { code: 'WorkloadInvalid' } });

  await node.running.stop();
  const alone = await drill('--workload', 'strict.ts', '--tenant', '9');
  expect(alone).toMatchObject({
    code: 1,
    failed: ['ConnectFailed', 'TenantNotFound'],
    lossMs: null,
    recoveryMs: expect.any(Number),
  });
});

test('due mail is not sent, and no timer runs', async () => {
  const { space, node, drill, backUp } = await drillSetup();
  const [functions, outbox] = [space.path('app.ts'), space.path('outbox')];
  writeFileSync(
    functions,
    `import { appendFileSync } from 'node:fs';
import { action, defineFunctions, z } from 'kimberlite/functions';
export default defineFunctions({ mail: action(z.string(), (_, file) => appendFileSync(file, 'sent')) });`,
  );
  writeFileSync(outbox, '');
  // Without a module, the live node leaves the action pending.
  await node.db.exec({ type: 'StartAction', tenantId: 1, name: 'mail', input: JSON.stringify(outbox) });
  const commands = [{ type: 'Insert', tenantId: 1, table: 't', row: { id: 99, text: 'timer' } }];
  await node.db.exec({ type: 'Schedule', tenantId: 1, timer: 'a', afterMs: 600_000, commands });
  await backUp();
  // The timer is due only by the clock of the scratch nodes.
  writeFileSync(space.path('skew.cjs'), 'const { now } = Date; Date.now = () => now() + 3_600_000;');
  Object.assign(space.env, { NODE_OPTIONS: `--require ${space.path('skew.cjs')}`, KIMBERLITE_FUNCTIONS: functions });
  writeFileSync(space.path('drill.ts'), workloadWith("(state) => state.rows('t', { where: { id: 99 } })"));
  const work = { held: true, actions: { due: 1 }, timers: { due: 1 } };
  expect(await drill('--workload', 'drill.ts')).toMatchObject({ problems: [], code: 0, restored: { work } });
  expect(readFileSync(outbox, 'utf8')).toBe('');

  await node.running.stop();
  await serve({ ...node, config: { ...node.config, functions } });
  await until('the live node sends the same mail', () => readFileSync(outbox, 'utf8') === 'sent');
});

test.each(['SIGINT', 'SIGKILL'] as const)('the copy is private, and gone after %s', async (signal) => {
  const { space, start, backUp, copies } = await drillSetup();
  await backUp();
  writeFileSync(space.path('slow.ts'), workloadWith('() => new Promise(() => {})'));
  const command = start('--workload', 'slow.ts');
  await until('the nodes serve', () => command.err.includes('checking the invariants'), 120_000);
  const copy = space.path('spool', copies()[0]);
  expect(statSync(copy).mode & 0o777).toBe(0o700);
  const { client, tlsCa } = JSON.parse(readFileSync(`${copy}/node-0.json`, 'utf8'));
  const options = { endpoints: [`wss://${client}`], tls: { ca: readFileSync(tlsCa, 'utf8') }, connectTimeoutMs: 5000 };
  const refusal = () => connect(options).catch(({ code }) => code);
  expect(await refusal()).toBe('Unauthenticated');

  await command.kill(signal);
  if (signal === 'SIGINT') expect([copies(), command.out]).toEqual([[], expect.stringContaining('restore: FAIL')]);
  await until('the nodes have ended', async () => (await refusal()) === 'ConnectFailed');
  await until('the copy is gone', () => copies().length === 0);
});
