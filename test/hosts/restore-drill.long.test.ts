import { mkdirSync, readdirSync } from 'node:fs';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { failureTimeoutMs } from './access.ts';
import { deployApp } from './app.ts';
import { labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';
import { archivingHost } from './production.ts';

const cluster = ['--cluster', 'cluster'];

test("a restore drill needs only the cluster's directory", { timeout: 900_000 }, async () => {
  const lab = await labForTest();
  const { url } = await lab.startBucket();
  await lab.kimberlite(
    'cluster',
    'up',
    '--hosts',
    'db-0,db-1,db-2',
    '--backup',
    url,
    '--set',
    `failureTimeoutMs=${failureTimeoutMs}`,
  );
  await deployApp(lab);
  const drill = (...flags: string[]) => lab.cli(['drill', 'restore', ...cluster, ...flags]);
  const failure = (text: RegExp) => ({ code: 1, out: expect.stringMatching(text) });
  const archiver = await archivingHost(lab);
  const load = await CheckedLoad.start(lab);

  const report = JSON.parse((await drill('--json')).out);
  expect(report).toMatchObject({
    problems: [],
    warnings: [],
    verdict: 'pass',
    hashes: { source: 'node' },
    recordedOn: [0, 1, 2],
  });
  expect((await archivingHost(lab)).name).toBe(archiver.name);
  await lab.kimberlite('transfer', ...cluster);
  expect(JSON.parse(await lab.kimberlite('status', '--json', ...cluster)).restoreDrill).toMatchObject({
    lossMs: report.lossMs,
  });

  for (const host of lab.hosts) await host.run('systemctl stop kimberlite-archiver');
  await lab.kimberlite('exec', ...cluster, '{"type":"CreateTenant","tenantId":77,"name":"late"}');
  await load.finish();
  expect(await drill()).toMatchObject(failure(/The archive is stale/));
  await lab.kimberlite('backup', '--new-key', 'other.key');
  expect(await drill('--key-file', 'other.key')).toMatchObject(failure(/FAIL restore .*key/));
  expect(await lab.kimberlite('export', '--backup', ...cluster)).toMatch(/^(?!.*"late").*CreateTenant/s);

  const small = join(lab.directory, 'small');
  mkdirSync(small);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', small]);
  try {
    expect(await drill('--spool-dir', small)).toMatchObject(failure(/needs at least \d+ MiB, but .* has 16 MiB free/));
    expect(readdirSync(small)).toEqual([]);
  } finally {
    execFileSync('umount', [small]);
  }
});
