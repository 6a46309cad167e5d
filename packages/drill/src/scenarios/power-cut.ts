import { randomUUID } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { answering, demand, newProcesses } from '../evidence.ts';
import type { Volume } from '../rig/volume.ts';
import type { RiggedInject } from './rigged.ts';

/** Cuts a volume's power, and returns whether that lost a file which had not been synced. */
async function losesUnsyncedFile(volume: Volume): Promise<boolean> {
  const [file, text] = [join(volume.path, 'unsynced'), randomUUID()];
  await writeFile(file, text);
  await volume.cutPower();
  const found = await readFile(file, 'utf8').catch(() => null);
  await rm(file, { force: true });
  return found !== text;
}

/** All nodes lose power at once, so only what they have synced can keep the acknowledged writes. */
export const powerCut: RiggedInject = async (stage) => {
  const { cluster, volumes } = stage.rig;
  const before = await answering(stage);
  const replicas = before.map(({ replica }) => replica);
  const at = performance.now();
  await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGKILL')));
  const losses = (await Promise.all(volumes.map(losesUnsyncedFile))).filter((isLost) => isLost).length;
  cluster.startAll();
  const evidence = async (): Promise<string> => {
    demand(losses > 0, 'every volume kept a file that was not synced');
    const lost = `${losses} of ${volumes.length} ${volumes[0]?.fileSystem} volumes lost a file that was not synced`;
    return `${lost}; ${await newProcesses(stage, before, replicas)}`;
  };
  return { replicas, at, repair: async () => {}, evidence };
};
