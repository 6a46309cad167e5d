import { join } from 'node:path';
import { runScenario, type ScenarioOptions } from '@kimberlite/drill';
import { expect, it } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { bin } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';

// A kill -9 loses no page cache, so only the simulator shows that unsynced writes are never acknowledged.

function options(): ScenarioOptions {
  const { path: directory, remove } = temporaryDirectory({ onDisk: true });
  cleanUp(remove);
  return { bin, directory, nodes: 3, acknowledgedMin: 200, rounds: 2 };
}

it('acknowledged writes apply once and in one order through kills of the primary', { timeout: 300_000 }, async () => {
  const report = await runScenario('kill-primary', options());
  expect(report).toMatchObject({ verdict: 'pass', lost: 0, duplicated: 0, linearizable: true });
  expect(report.acknowledged).toBeGreaterThan(1000);
  expect(report.backupReads).toBeGreaterThan(0);
  expect(report.probeReads).toBeGreaterThan(report.backupReads);
});

it('the upgrade drill refuses to start from the same build, or from one that does not exist', async () => {
  const same = options();
  await expect(runScenario('rolling-upgrade', same)).rejects.toThrow('two different builds');
  await expect(runScenario('rolling-upgrade', { ...same, from: bin })).rejects.toThrow('two different builds');
  const from = join(same.directory, 'missing.js');
  await expect(runScenario('rolling-upgrade', { ...options(), from })).rejects.toThrow(`${from} does not exist`);
});
