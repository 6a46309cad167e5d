import { join } from 'node:path';
import { createKernelStateMachine } from '@kimberlite/adapter';
import { concatBytes, type Prepare } from '@kimberlite/base';
import { decode, encode, type KernelState } from '@kimberlite/kernel';
import { createReplay } from '@kimberlite/vsr';
import { expect, onTestFinished, test } from 'vitest';
import { withDirectory } from '../../../packages/backup/src/directory/directory.ts';
import { openWholeLog } from '../../../packages/backup/src/directory/whole-log.ts';
import { hasher, StoredReplica, valueOf } from '../../../packages/kernel/test/catalog/stored-replica.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { Fixtures, unpackDirectory } from './fixtures.ts';
import { releases } from './releases.ts';

const checkpointsPerLog = 8;

test.each(releases)(
  'the data of release $name gives the same segments from its log and from a flat checkpoint',
  async (release) => {
    const [fixtures, scratch] = [new Fixtures(release), temporaryDirectory()];
    onTestFinished(scratch.remove);
    const path = join(scratch.path, 'data');
    unpackDirectory(fixtures.text('backup.txt'), path);
    const recorded = fixtures.text('replay.txt');
    await withDirectory(path, async (inspect) => {
      const { reader, durable, head } = await openWholeLog(inspect);
      const { checkpointInterval, foundedIn } = durable;
      const stateMachine = createKernelStateMachine();
      const replay = createReplay({
        cluster: reader.superblock.cluster,
        hasher,
        stateMachine,
        checkpointInterval,
        foundedIn,
      });
      const replayed = new StoredReplica();
      for (let op = 1; op <= head; op++) {
        const prepare = await new Promise<Prepare | null>((resolve) => reader.read(op, resolve));
        expect(prepare && replay.apply(prepare)).toMatchObject({ ok: true });
        replayed.cache.trim();
        if ((head - op) % Math.ceil(head / checkpointsPerLog) !== 0) continue;
        replayed.state = replay.state() as KernelState;
        const checkpoint = hasher(concatBytes([...replay.content()]));
        const loaded = new StoredReplica(valueOf(decode(encode(replayed.state))));
        expect(loaded.restart(), `op ${op}`).toBe(replayed.checkpoint());
        expect(recorded).toContain(`${op} state ${stateMachine.stateHash(loaded.state)} checkpoint ${checkpoint}`);
        valueOf(loaded.verify());
      }
    });
  },
  120_000,
);
