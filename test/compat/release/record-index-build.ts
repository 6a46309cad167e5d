import { ProcessCluster } from '@kimberlite/drill';
import { expect, onTestFinished } from 'vitest';
import { until } from '../../support/wait.ts';
import { packDirectory } from './fixtures.ts';
import { indexBuild, indexed, indexedRows, indexProgress } from './index-build.ts';
import type { Recorder } from './recorder.ts';

/** Records a data directory whose newest checkpoint holds the sorted runs of an unfinished index. */
export async function recordIndexBuild(recorder: Recorder, directory: string): Promise<void> {
  const { build, fixtures } = recorder;
  const settings = { clusterId: fixtures.clusterId };
  const node = await ProcessCluster.create({ bin: build.bin, nodes: 1, directory, settings });
  onTestFinished(() => node.close());
  await recorder.start(node);
  await using db = await build.load('client/index').connect({ endpoints: node.endpoints });
  await db.createTenant({ tenantId: indexed.tenantId, name: 'indexed' });
  for (const command of indexBuild) await db.exec(command);
  // The build cannot be paused, so this asks without a break until it has several runs.
  for (let entries = 0; entries < indexedRows * 0.75;)
    entries = Number((await db.query(indexProgress)).rows[0]?.['entries']);
  const [progress, checkpoint] = await db.exec([{ type: 'Query', query: indexProgress }, { type: 'Checkpoint' }]);
  expect(progress, 'the build was too quick; record again').toMatchObject({
    result: { rows: [{ state: 'building' }] },
  });
  await until(
    'the checkpoint is durable',
    async () => checkpoint?.ok === true && (await node.status(0))?.checkpoint === checkpoint.op,
  );
  await db.close();
  await node.signal(0, 'SIGKILL');
  // Long pieces compress better.
  recorder.write('index-build.txt.br', packDirectory(node.member(0).dataDir, 3 * 2 ** 20));
  recorder.write('index-build-verify.txt', recorder.cli('verify', node.member(0).dataDir, '--json'));
}
