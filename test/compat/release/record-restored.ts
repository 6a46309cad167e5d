import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { ProcessCluster } from '@kimberlite/drill';
import { onTestFinished } from 'vitest';
import { packDirectory } from './fixtures.ts';
import type { Recorder } from './recorder.ts';
import { createOrders, lastOrder } from './restored.ts';

/** Records a directory that `restore --hold` took back to before a table, a tenant and a sign-out. */
export async function recordRestored(recorder: Recorder, directory: string): Promise<void> {
  const { build, fixtures } = recorder;
  const open = async (name: string, settings = {}): Promise<ProcessCluster> => {
    const node = await ProcessCluster.create({ bin: build.bin, nodes: 1, directory: join(directory, name), settings });
    onTestFinished(() => node.close());
    return node;
  };
  const [source, target] = [await open('source'), await open('target', { clusterId: fixtures.clusterId })];
  await recorder.start(source);
  const db = await build.load('client/index').connect({ endpoints: source.endpoints });
  const { position } = await db.createTenant({ tenantId: 1, name: 'kept' });
  await db.createTenant({ tenantId: 2, name: 'lost' });
  for (const tenantId of [1, 2]) await (await createOrders(db, tenantId)).insert({ id: lastOrder });
  await db.exec({ type: 'SignOut', tenantId: 1, subject: 'ada' } as never);
  await db.close();
  await source.signal(0, 'SIGTERM');

  const { dataDir, config } = target.member(0);
  rmSync(dataDir, { recursive: true });
  recorder.cli('restore', source.member(0).dataDir, '--at', String(position), '--hold', '--config', config);
  recorder.write('restored.txt', packDirectory(dataDir));
  recorder.write('restored-verify.txt', recorder.cli('verify', dataDir, '--json'));
}
