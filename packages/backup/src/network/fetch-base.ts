import { setTimeout as sleep } from 'node:timers/promises';
import { type CheckpointManifest, checkpointParts } from '@kimberlite/base';
import { backupProtocol, type LoadedMachine, nodeHasher } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { checkedManifest } from '../archive/archive-files.ts';
import { newestState } from '../archive/archive.ts';
import { baseFileName, firstLog, type Range, type State } from '../archive/catalog.ts';
import { loadBase, replayLogs } from '../archive/replay-range.ts';
import { stateMachineOf } from '../machine.ts';
import { type Fetching, offerFrom } from './fetch-log.ts';
import { requestFrames, SourceError, type SourceNode } from './node-requests.ts';
import { Trimmed } from './sources.ts';

/** Nodes do not keep a checkpoint for a backup, so a download starts again with the next one. */
const attemptsMax = 5;
const pollMs = 20;

type CheckpointName = NonNullable<backupProtocol.Offer['checkpoint']>;

/** Writes a checkpoint's manifest and parts. They are the same on every node, so another can continue the transfer. */
async function receive(
  { sources, signal }: Fetching,
  { checksum, contentBytes }: CheckpointName,
  append: (bytes: Uint8Array) => Promise<void>,
) {
  let manifest: CheckpointManifest | null = null;
  let next = 0;
  const fetchStream = async (node: SourceNode): Promise<void> => {
    for await (const frames of requestFrames(node, backupProtocol.paths.checkpoint, { checksum, from: next }, signal)) {
      for (const piece of frames) {
        if (!(piece instanceof Uint8Array)) continue;
        if (next === 0) manifest = checkedManifest(piece, checksum);
        if (manifest === null || (next > 0 && nodeHasher(piece) !== manifest.parts[next - 1])) {
          throw new SourceError('Unavailable', 'a part of the checkpoint arrived damaged');
        }
        await append(piece);
        next += 1;
      }
    }
  };
  const isComplete = (): boolean => next > checkpointParts(contentBytes);
  while (!isComplete()) {
    await sources.use(
      signal,
      async (node) => (isComplete() ? undefined : fetchStream(node)),
      () => next,
    );
  }
}

/** Returns false if the nodes have dropped the checkpoint. */
async function download(fetching: Fetching, { start, checkpoint }: backupProtocol.Offer): Promise<boolean> {
  if (checkpoint === null) return true;
  try {
    await fetching.writer.local.create(baseFileName(start), (append) => receive(fetching, checkpoint, append));
    return true;
  } catch (error) {
    if (error instanceof Trimmed) return false;
    throw error;
  }
}

/** A checkpoint that is on disk, and the range whose log continues from it. */
export interface FetchedBase {
  readonly offer: backupProtocol.Offer;
  readonly range: Range;
}

/** Downloads the cluster's checkpoint, and waits until the log, which is fetched meanwhile, has reached it and `toOp`. */
export async function fetchBase(fetching: Fetching, toOp = 0): Promise<FetchedBase> {
  const { writer, signal } = fetching;
  const lowest = (): number => writer.range.bases.at(-1)?.op ?? firstLog(writer.range).after.op;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const offer = await offerFrom(fetching, lowest());
    if (!(await download(fetching, offer))) continue;
    const hasArrived = (): boolean => (newestState(writer.range)?.op ?? -1) >= Math.max(offer.start.op, toOp);
    while (offer.start.op >= lowest() && !hasArrived()) await sleep(pollMs, undefined, { signal });
    if (offer.start.op >= lowest()) return { offer, range: writer.range };
  }
  throw fail(
    'BackupFailed',
    `The cluster trimmed its checkpoint or log ${attemptsMax} times before the backup had them.`,
    'Use a faster network or disk, or retry under less load.',
  );
}

/**
 * Replays a fetched base and the log after it, and lists the base if that gives the cluster's state hash. Returns the
 * state at the end of the replay. Throws `ArchiveDamage`.
 */
export async function verifyBase(
  { writer, signal }: Fetching,
  { offer, range }: FetchedBase,
  machine: LoadedMachine | null,
): Promise<State> {
  const { catalog, spool } = writer;
  const logs = structuredClone(range.logs);
  const onProgress = (): void => signal.throwIfAborted();
  const options = {
    files: writer.files(signal),
    origin: catalog.origin,
    stateMachine: stateMachineOf(machine),
    onProgress,
  };
  const start = { ...offer.start, checkpoint: offer.checkpoint };
  const replay = await loadBase(options, start);
  const state = (): State => ({ op: replay.op(), position: replay.position(), stateHash: replay.stateHash() });
  const first = state();
  await replayLogs(options, replay, logs);
  const verifiedAtMs = Date.now();
  if (start.checkpoint !== null) await spool?.storeBase(baseFileName(start), signal);
  writer.addBase(range, { ...start, ...first, verifiedAtMs });
  return state();
}
