import { mkdtempSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { assert, type CheckpointRef, op as toOp, type Prepare, replicaId } from '@kimberlite/base';
import {
  type Disk,
  formatLog,
  type InspectOptions,
  type Log,
  type LogReader,
  type OpenedLog,
  openLog,
} from '@kimberlite/log';
import { nodeDecodeText, openDataDirectory } from '@kimberlite/node';
import { replayLog } from '@kimberlite/replay';
import { fail, syncPath } from '@kimberlite/tooling';
import { encodeDurableState } from '@kimberlite/vsr';
import { Workspace } from '../segments/workspace.ts';
import { completed, openDirectory } from './directory.ts';
import { openWholeLog } from './whole-log.ts';

/** The most prepares that are appended before waiting for a sync. It bounds memory use. */
const appendedAtOnceMax = 32;

interface Range {
  /** The last op to erase. */
  readonly erased: number;
  /** The last op to keep. */
  readonly head: number;
}

const noSpace = (): Error =>
  fail(
    'BackupFailed',
    'There is not enough disk space to remove erased data from the copy.',
    'Free some space and retry.',
  );

/**
 * Finishes an erasure in a verified copy of a data directory, by replacing it with one checkpoint and the log after it.
 * The node may have been stopped, or still erasing, when it was copied.
 */
export async function eraseCopy(path: string, range: Range): Promise<void> {
  const fresh = mkdtempSync(`${path}.unfinished-`);
  try {
    const directory = await openDataDirectory(fresh);
    await new Workspace(fresh)
      .use(
        (workspace) =>
          new Promise<void>(
            (resolve, reject) =>
              void rewrite(openDirectory(path, workspace), workspace, directory.disk, range, reject).then(
                resolve,
                reject,
              ),
          ),
      )
      .finally(() => directory.close());
    rmSync(path, { recursive: true });
    renameSync(fresh, path);
    syncPath(dirname(path));
  } finally {
    rmSync(fresh, { recursive: true, force: true });
  }
}

async function rewrite(
  source: InspectOptions,
  workspace: Workspace,
  disk: Disk,
  range: Range,
  onFatal: (error: Error) => void,
): Promise<void> {
  const { reader, durable } = await openWholeLog(source);
  const [newest] = durable.checkpoints;
  const { header } =
    newest !== undefined && newest.header.op >= range.erased ? newest : await read(reader, range.erased);
  const { replay } = await replayLog({
    inspect: source,
    decodeText: nodeDecodeText,
    reader,
    durable,
    to: header.op,
    storage: workspace.storage((name) => reader.segments.readNow(name)),
  });
  assert(replay.id() === header.id, 'a verified copy replays up to its checkpoint');
  const { cluster, replica, geometry } = reader.superblock;
  const target = { ...source, disk, cluster, replica: replicaId(replica) };
  // Leave the superblock's payload empty until the end, so that an interrupted copy cannot be restored.
  await completed<void>((done) => formatLog({ ...target, geometry, superblock: new Uint8Array(0) }, done));
  const { log } = await completed<OpenedLog>((done) =>
    openLog({ ...target, onFatal, onFull: () => onFatal(noSpace()) }, done),
  );
  const { content, segments } = replay.checkpoint();
  const ref = await new Promise<CheckpointRef | null>((done) =>
    log.writeCheckpoint(header, content()[Symbol.iterator](), done, segments?.()),
  );
  if (ref === null) throw noSpace();
  log.trim(toOp(header.op + 1), [ref]);
  await copyPrepares(reader, log, header.op + 1, range.head);
  const commit = toOp(Math.max(durable.commit, header.op));
  const payload = encodeDurableState({ ...durable, commit, checkpoint: header.op, checkpoints: [ref] });
  await new Promise<void>((done) => log.writeSuperblock(1, payload, done));
  await new Promise<void>((done) => log.close(done));
}

async function read(reader: LogReader, op: number): Promise<Prepare> {
  const prepare = await new Promise<Prepare | null>((done) => reader.read(op, done));
  if (prepare === null)
    throw fail('BackupFailed', `Op ${op} of the copy became unreadable.`, 'Check the disk and retry.');
  return prepare;
}

async function copyPrepares(reader: LogReader, log: Log, first: number, last: number): Promise<void> {
  for (let op = first; op <= last; op += appendedAtOnceMax) {
    const length = Math.min(appendedAtOnceMax, last - op + 1);
    const prepares = await Promise.all(Array.from({ length }, (_, i) => read(reader, op + i)));
    await Promise.all(prepares.map((prepare) => new Promise<void>((done) => log.append(prepare, done))));
  }
}
