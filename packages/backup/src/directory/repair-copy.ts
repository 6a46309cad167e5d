import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { replicaId } from '@kimberlite/base';
import { type InspectOptions, type OpenedLog, openLog, parseFileName, type ScrubStep } from '@kimberlite/log';
import { nodeCrc32, nodeHasher, openDataDirectory } from '@kimberlite/node';
import { completed } from './directory.ts';
import { openWholeLog } from './whole-log.ts';

/**
 * The number of repair passes. The second pass clears what the first one's repairs have made unused. The log is closed
 * in between, because only that waits for every repair to be written.
 */
const passes = 2;

/**
 * Repairs in a fresh copy of a data directory what a node repairs without peers, by opening its log and scrubbing it.
 * Damaged prepares and checkpoint content stay as they are, so `verify` still reports them.
 */
export async function repairCopy(path: string): Promise<void> {
  const directory = await openDataDirectory(path);
  try {
    const inspect = { disk: directory.disk, hasher: nodeHasher, crc32: nodeCrc32 };
    await removeUnnamedCheckpoints(path, inspect);
    for (let pass = 0; pass < passes; pass++) {
      await new Promise<void>((resolve, reject) => void repair(inspect, reject).then(resolve, reject));
    }
  } finally {
    await directory.close();
  }
}

/**
 * Deletes the checkpoint files that the superblock does not name. If such a leftover were unreadable, the log would
 * refuse to rewrite any damaged pack.
 */
async function removeUnnamedCheckpoints(path: string, inspect: InspectOptions): Promise<void> {
  const { checkpoints } = (await openWholeLog(inspect)).durable;
  for (const file of readdirSync(path)) {
    const parsed = parseFileName(file);
    if (parsed?.type !== 'checkpoint') continue;
    if (!checkpoints.some(({ header }) => header.op === parsed.op)) rmSync(join(path, file));
  }
}

async function repair(inspect: InspectOptions, onFatal: (error: Error) => void): Promise<void> {
  const { superblock, cutOff } = (await openWholeLog(inspect)).reader;
  // Zero the prepares that follow a torn write. Opening the log would give them header records, and `restore` would
  // mistake the gap before them for lost ops.
  for (const { file, offset, lengthBytes } of cutOff) {
    await new Promise<void>((done) =>
      inspect.disk.writeDurable(file, offset, new Uint8Array(lengthBytes), (written) =>
        written.ok ? done() : onFatal(new Error(written.error.message)),
      ),
    );
  }
  const owner = { cluster: superblock.cluster, replica: replicaId(superblock.replica) };
  const { log } = await completed<OpenedLog>((done) => openLog({ onFatal, ...owner, ...inspect }, done));
  const { reader, durable, head } = await openWholeLog(inspect);
  // Treat the slots above the head as unused, unless the next one is damaged and so may have held an acknowledged op.
  // Nothing after an empty slot can be restored.
  const unusedAbove = reader.headers.get(head + 1)?.state === 'bad' ? Infinity : head;
  for (let hasEnded = false; !hasEnded;) {
    const step = await new Promise<ScrubStep>((done) => log.scrub(durable.checkpoints, done, () => unusedAbove));
    hasEnded = step.passEnded;
  }
  await new Promise<void>((done) => log.close(done));
}
