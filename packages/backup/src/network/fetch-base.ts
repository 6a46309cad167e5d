import { setTimeout as sleep } from 'node:timers/promises';
import { type CheckpointManifest, checkpointParts, type Checksum, rootOfContent } from '@kimberlite/base';
import { backupProtocol, type LoadedMachine, nodeHasher } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { checkedManifest } from '../archive/archive-files.ts';
import { ArchivePacks } from '../archive/archive-packs.ts';
import { newestState } from '../archive/archive.ts';
import {
  baseFileName,
  type BaseSegments,
  basesOf,
  filesOfBases,
  firstLog,
  packFileName,
  type Range,
  type State,
} from '../archive/catalog.ts';
import { needsPurge, packsToLeave } from '../archive/pack-sharing.ts';
import { loadBase, replayLogs } from '../archive/replay-range.ts';
import { stateMachineOf } from '../directory/machine.ts';
import { runInSlices } from '../segments/run-in-slices.ts';
import type { Workspace } from '../segments/workspace.ts';
import { dropPacks, hasSpaceToShare, reconcilePacks } from '../store/spooled-packs.ts';
import { type Fetching, offerFrom } from './fetch-log.ts';
import { fetchSegments } from './fetch-segments.ts';
import { requestFrames, SourceError, type SourceNode } from './node-requests.ts';
import { Trimmed } from './sources.ts';

/**
 * The most checkpoints that one download tries. If the nodes drop a checkpoint, its download moves on to the next one,
 * and keeps the segments that it has.
 */
const attemptsMax = 5;
const pollMs = 20;

type CheckpointName = NonNullable<backupProtocol.Offer['checkpoint']>;

/**
 * Downloads a checkpoint's manifest and parts into `append`, and returns the name of its root segment. Every node has
 * the same bytes, so another node can continue a download that fails.
 */
async function receive(
  { sources, signal }: Fetching,
  { checksum, contentBytes }: CheckpointName,
  append: (bytes: Uint8Array) => Promise<void>,
): Promise<Checksum | null> {
  let manifest: CheckpointManifest | null = null;
  let root: Checksum | null = null;
  let next = 0;
  const fetchStream = async (node: SourceNode): Promise<void> => {
    for await (const frames of requestFrames(node, backupProtocol.paths.checkpoint, { checksum, from: next }, signal)) {
      for (const piece of frames) {
        if (!(piece instanceof Uint8Array)) continue;
        if (next === 0) manifest = checkedManifest(piece, checksum);
        if (manifest === null || (next > 0 && nodeHasher(piece) !== manifest.parts[next - 1])) {
          throw new SourceError('Unavailable', 'a part of the checkpoint arrived damaged');
        }
        if (next === 1) root = rootOfContent(piece);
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
  return root;
}

/** Downloads the offered checkpoint and its segments. Returns null if the nodes have dropped the checkpoint. */
async function download(
  fetching: Fetching,
  packs: ArchivePacks,
  { start, checkpoint }: backupProtocol.Offer,
): Promise<{ readonly root: Checksum | null } | null> {
  let root: Checksum | null = null;
  if (checkpoint === null) return { root };
  try {
    await fetching.writer.local.create(baseFileName(start), async (append) => {
      root = await receive(fetching, checkpoint, append);
    });
  } catch (error) {
    if (error instanceof Trimmed) return null;
    throw error;
  }
  return root === null || (await fetchSegments(fetching, packs, root)) === 0 ? { root } : null;
}

/**
 * Opens the newest base's packs, so that the next base can share them. None are shared after a change of keys, so that
 * the old key is no longer needed once the retention has passed.
 */
async function openReusable({ writer, signal }: Fetching, workspace: Workspace): Promise<ArchivePacks> {
  const { catalog, local, spool } = writer;
  const packs = new ArchivePacks(workspace);
  const newest = basesOf(catalog).at(-1)?.segments;
  if (newest === undefined) return packs;
  if (spool !== undefined) {
    if (newest.keysId !== local.keysId || !(await hasSpaceToShare(spool, newest))) {
      await dropPacks(spool, catalog, newest.packs, signal);
      return packs;
    }
    await reconcilePacks(spool, newest.packs, signal, catalog.isUnverified);
  }
  return packs.open(writer.files(signal), newest.packs, () => signal.throwIfAborted());
}

/** A checkpoint that is on disk, and the range whose log continues from it. */
export interface FetchedBase {
  readonly offer: backupProtocol.Offer;
  readonly range: Range;
  /** The name of the state's root segment, or null if the state is not stored in segments. */
  readonly root: Checksum | null;
  readonly packs: ArchivePacks;
  readonly workspace: Workspace;
}

/**
 * Downloads the cluster's checkpoint, and waits until the log, which is fetched meanwhile, has reached it and `toOp`.
 */
export async function fetchBase(fetching: Fetching, workspace: Workspace, toOp = 0): Promise<FetchedBase> {
  const { writer, signal } = fetching;
  const lowest = (): number => writer.range.bases.at(-1)?.op ?? firstLog(writer.range).after.op;
  const packs = await openReusable(fetching, workspace);
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const offer = await offerFrom(fetching, lowest());
    const downloaded = await download(fetching, packs, offer);
    if (downloaded === null) continue;
    const hasArrived = (): boolean => (newestState(writer.range)?.op ?? -1) >= Math.max(offer.start.op, toOp);
    while (offer.start.op >= lowest() && !hasArrived()) await sleep(pollMs, undefined, { signal });
    if (offer.start.op >= lowest()) return { offer, range: writer.range, packs, workspace, ...downloaded };
  }
  throw fail(
    'BackupFailed',
    `The cluster trimmed its checkpoint or log ${attemptsMax} times before the backup had them.`,
    'Use a faster network or disk, or retry under less load.',
  );
}

/** Moves a base's segments out of the packs that it should not share, and lists those that it then needs. */
async function choosePacks(
  { writer, signal }: Fetching,
  { offer, root, packs }: FetchedBase,
  erasureId: string,
): Promise<BaseSegments | null> {
  if (root === null) return null;
  const { op, timestamp } = offer.start;
  const onSlice = (): void => signal.throwIfAborted();
  let usage = await runInSlices(packs.usage(op, root), onSlice);
  const left = packsToLeave(usage, needsPurge(basesOf(writer.catalog).at(-1), timestamp, erasureId));
  if (left.size > 0) {
    await runInSlices(packs.leave(writer.local, op, root, left), onSlice);
    usage = await runInSlices(packs.usage(op, root), onSlice);
  }
  const bytes = [...usage.values()].reduce((sum, used) => sum + used, 0);
  return { root, bytes, packs: [...usage.keys()], erasureId, keysId: writer.local.keysId };
}

/**
 * Replays a fetched base and the log after it, and lists the base if that gives the cluster's state hash. Returns the
 * state at the end of the replay. Throws `ArchiveDamage`.
 */
export async function verifyBase(
  fetching: Fetching,
  fetched: FetchedBase,
  machine: LoadedMachine | null,
): Promise<State> {
  const { writer, signal } = fetching;
  const { offer, range, packs, workspace } = fetched;
  const { catalog, spool } = writer;
  const logs = structuredClone(range.logs);
  const onProgress = (): void => signal.throwIfAborted();
  const options = {
    files: writer.files(signal),
    workspace,
    origin: catalog.origin,
    stateMachine: stateMachineOf(machine),
    onProgress,
  };
  const offered = { ...offer.start, checkpoint: offer.checkpoint };
  const replay = await loadBase(options, offered, packs);
  const segments = await choosePacks(fetching, fetched, replay.erasureId());
  const start = { ...offered, ...(segments && { segments }) };
  const created = await packs.sync();
  const state = (): State => ({ op: replay.op(), position: replay.position(), stateHash: replay.stateHash() });
  const first = state();
  await replayLogs(options, replay, logs);
  const verifiedAtMs = Date.now();
  const needed = filesOfBases([start]);
  await spool?.storeAhead(
    [...created.map(packFileName), baseFileName(start)].filter((file) => needed.has(file)),
    signal,
  );
  writer.addBase(range, { ...start, ...first, verifiedAtMs });
  return state();
}
