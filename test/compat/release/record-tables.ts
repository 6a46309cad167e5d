import { join } from 'node:path';
import { ProcessCluster } from '@kimberlite/drill';
import { onTestFinished } from 'vitest';
import { spawnCli } from '../../support/cli.ts';
import { until } from '../../support/wait.ts';
import { writeEntries } from '../golden/golden-text.ts';
import { ticksOf, writeBank } from './bank.ts';
import { packDirectory } from './fixtures.ts';
import { recordFrames } from './frames.ts';
import { overdueAction, runningAction } from './library.ts';
import type { Recorder } from './recorder.ts';
import { traceReplay } from './replay.ts';
import { listServed } from './surface.ts';
import { alteration, overdue, overdueCalls, readChanges, readRows, runWorkload } from './workload.ts';

async function recordClient(recorder: Recorder, node: ProcessCluster): Promise<void> {
  const { build, release } = recorder;
  using proxy = await recordFrames(build, node.endpoints.join());
  await using db = await build.load('client/index').connect({ endpoints: [proxy.endpoint] });
  await runWorkload(db, release.protocol);
  recorder.writeLines('rows.txt', await readRows(db, release.protocol));
  recorder.writeLines('changes.txt', await readChanges(db, release.protocol));
  await db.status();
  recorder.write('frames.txt', writeEntries(proxy.frames));
}

/** Follows the log until one more write is archived. */
async function recordArchive(recorder: Recorder, node: ProcessCluster, path: string, copy: string): Promise<void> {
  const key = recorder.fixtures.flagsFor(copy);
  if (key[1] !== undefined) recorder.cli('backup', '--new-key', key[1]);
  const follower = spawnCli(['backup', '--follow', path, ...key, ...node.flags], { bin: recorder.build.bin });
  onTestFinished(() => void follower.child.kill('SIGKILL'));
  await follower.prints('base');
  const archived = JSON.stringify({
    type: 'CreateTenant',
    tenantId: 7 + recorder.fixtures.copies.indexOf(copy),
    name: 'archived',
  });
  const [{ position }] = JSON.parse(recorder.cli('exec', archived, '--json', ...node.flags));
  await until(
    'the write is archived',
    () => JSON.parse(recorder.cli('verify', path, ...key, '--json')).position >= position,
  );
  follower.child.kill('SIGINT');
  await follower.ended;
}

async function recordAlteration({ build }: Recorder, node: ProcessCluster): Promise<void> {
  await using db = await build.load('client/index').connect({ endpoints: node.endpoints });
  const [filling, altering] = alteration();
  await db.exec(filling);
  const [, checkpoint] = await db.exec(altering);
  await until(
    'the checkpoint is durable',
    async () => checkpoint?.ok === true && (await node.status(0))?.checkpoint === checkpoint.op,
  );
}

/** Leaves an action running, and then timers and another action that become due after the node is killed. */
async function recordDueWork({ build }: Recorder, node: ProcessCluster): Promise<void> {
  await using db = await build.load('client/index').connect({ endpoints: node.endpoints });
  const atUs = (Date.now() + 600_000) * 1000;
  await db.exec([...overdueCalls(atUs), overdueAction(8, atUs), runningAction(8)]);
  await until('the action runs', async () => (await ticksOf(db, 8, 'running action')) === 1);
  await db.exec(overdue);
}

export async function recordTables(recorder: Recorder, directory: string): Promise<void> {
  const { build, fixtures, release } = recorder;
  const settings = {
    clusterId: fixtures.clusterId,
    ...(release.protocol >= 3 && { functions: writeBank(`${directory}.mjs`, release.protocol) }),
  };
  const node = await ProcessCluster.create({ bin: build.bin, nodes: 1, directory, settings });
  onTestFinished(() => node.close());
  const exec = (command: object): string => recorder.cli('exec', JSON.stringify(command), ...node.flags);
  const pathOf = (name: string): string => join(directory, name === 'directory' ? 'node-0' : name);
  await recorder.start(node);
  await recordClient(recorder, node);
  recorder.writeLines('served.txt', await listServed(build, node, fixtures.clusterId));
  recorder.write('export.jsonl', recorder.cli('export', ...node.flags));
  recorder.cli('backup', pathOf('directory'), pathOf('backup'));
  recorder.writeLines('replay.txt', (await traceReplay(build, pathOf('backup'))).hashes);
  for (const copy of fixtures.copies.slice(2)) await recordArchive(recorder, node, pathOf(copy), copy);

  // A second checkpoint trims the log, so the directory can be opened only through a checkpoint.
  await recorder.checkpoint(node);
  if (release.protocol >= 2) {
    exec({ type: 'Compact' });
    await until('the deleted tenants are erased', () => node.logTail(0).includes('erasure complete'));
  }
  if (release.protocol >= 3) await recordAlteration(recorder, node);
  exec({ type: 'CreateTenant', tenantId: 8, name: 'after the checkpoint' });
  if (release.protocol >= 4) await recordDueWork(recorder, node);
  // The CLI can take seconds to start.
  else if (release.protocol >= 3) exec([...overdueCalls((Date.now() + 10_000) * 1000), overdue]);
  else if (release.protocol >= 2) exec(overdue);
  await node.signal(0, 'SIGKILL');
  for (const name of fixtures.copies) {
    recorder.write(`${name}.txt`, packDirectory(pathOf(name)));
    recorder.write(`${name}-verify.txt`, recorder.cli('verify', pathOf(name), ...fixtures.flagsFor(name), '--json'));
  }
}
