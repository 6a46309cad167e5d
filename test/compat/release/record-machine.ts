import { join } from 'node:path';
import { ProcessCluster } from '@kimberlite/drill';
import { onTestFinished } from 'vitest';
import { until } from '../../support/wait.ts';
import { writeEntries } from '../golden/golden-text.ts';
import { packDirectory } from './fixtures.ts';
import { recordFrames } from './frames.ts';
import { connectShop, runShopWorkload, take, writeShop } from './machine.ts';
import type { Recorder } from './recorder.ts';

/** Records a machine's data directory with a checkpoint of each of its versions, and a log after them. */
export async function recordMachine(recorder: Recorder, directory: string): Promise<void> {
  const { build, fixtures } = recorder;
  const machine = writeShop(`${directory}.mjs`, build, 1);
  const settings = { clusterId: fixtures.clusterId, machine };
  const node = await ProcessCluster.create({ bin: build.bin, nodes: 1, directory, settings });
  onTestFinished(() => node.close());
  await recorder.start(node);
  {
    using proxy = await recordFrames(build, node.endpoints.join());
    await using shop = await connectShop(build, [proxy.endpoint]);
    await runShopWorkload(shop);
    await take(shop.subscribe('sales', { from: 0 }), 2);
    await take(shop.messages({ from: 0 }), 2);
    await shop.query('sold');
    recorder.write('machine-frames.txt', writeEntries(proxy.frames));
  }
  await recorder.checkpoint(node);
  await node.signal(0, 'SIGTERM');

  writeShop(machine, build, 2);
  await recorder.start(node);
  await using shop = await connectShop(build, node.endpoints);
  await until('the machine is upgraded', async () => (await shop.version()) === 2);
  await runShopWorkload(shop);
  await recorder.checkpoint(node);
  await runShopWorkload(shop);
  recorder.writeLines('machine-sales.txt', await take(shop.subscribe('sales', { from: 0 }), 6));
  await shop.call('reserve', { item: 'overdue', afterMs: 2_000 });
  await node.signal(0, 'SIGKILL');
  const data = join(directory, 'node-0');
  recorder.write('machine-directory.txt', packDirectory(data));
  recorder.write('machine-directory-verify.txt', recorder.cli('verify', data, '--machine', machine, '--json'));
}
