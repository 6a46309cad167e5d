import { setTimeout as sleep } from 'node:timers/promises';
import { type Checksum, checkpointParts } from '@kimberlite/base';
import type { Host } from '@kimberlite/host';
import type { NodeParts } from '../monitoring/node-parts.ts';
import type { FrameStream } from './frame-stream.ts';
import type { Refusal } from './protocol.ts';
import {
  currentSource,
  progressOf,
  readOps,
  readPiece,
  readSegment,
  refuse,
  trustedSource,
  whyMissing,
} from './source.ts';

/** How soon a stream looks for new ops. Polling keeps backups out of the commit path. */
const busyPollMs = 25;
const idlePollMs = 100;
/** An idle stream repeats its progress this often, so that the caller can distinguish it from a stalled node. */
const repeatMs = 1000;
/**
 * The most segments that a stream reads at once, which also bounds its memory. Reads share the disk's threads with log
 * writes.
 */
const segmentsAtOnceMax = 8;

/** Sends the applied ops after `after` as they appear. Returns why it ended early, or null. */
export async function streamLog(
  { host, firstOp }: NodeParts,
  stream: FrameStream,
  after: number,
): Promise<Refusal | null> {
  let sent = after;
  let notedAtMs = Number.NEGATIVE_INFINITY;
  while (stream.isOpen) {
    const source = trustedSource(host);
    if (!source.ok) return source.error;
    const progress = { ...progressOf(host, source.value), firstOp: firstOp() };
    const hasNews = progress.op > sent;
    while (sent < progress.op) {
      if (!stream.isOpen || host.phase !== 'running') return null;
      const ops = await readOps(source.value, sent + 1, progress.op);
      if (ops.length === 0) return whyMissing(source.value, sent + 1);
      await stream.send(ops);
      sent += ops.length;
    }
    if (hasNews || performance.now() - notedAtMs >= repeatMs) {
      stream.note(progress);
      notedAtMs = performance.now();
    }
    // Check that the replica is up to date only after sending, so that a node that has lost its quorum still delivers
    // every op that it has applied.
    const current = currentSource(host);
    if (!current.ok) return current.error;
    await sleep(hasNews ? busyPollMs : idlePollMs);
  }
  return null;
}

/** Sends a checkpoint's manifest and parts, starting at piece `first`. Returns why it ended early, or null. */
export async function streamCheckpoint(
  host: Host<unknown>,
  stream: FrameStream,
  checksum: string,
  first: number,
): Promise<Refusal | null> {
  for (let piece = first; stream.isOpen; piece++) {
    const source = trustedSource(host);
    if (!source.ok) return source.error;
    const ref = source.value.replica.durable.checkpoints.find((each) => each.checksum === checksum);
    if (ref === undefined) return refuse('Trimmed', 'it no longer has the checkpoint');
    if (piece > checkpointParts(ref.contentBytes)) return null;
    const bytes = await readPiece(source.value, ref, piece);
    if (bytes === null) return refuse('Trimmed', 'its copy of the checkpoint is gone or damaged');
    await stream.send([bytes]);
  }
  return null;
}

/**
 * Sends a frame for each name in order, which is empty if the node lacks the segment. Returns why it ended early, or
 * null.
 */
export async function streamSegments(
  host: Host<unknown>,
  stream: FrameStream,
  names: readonly Checksum[],
): Promise<Refusal | null> {
  for (let at = 0; at < names.length && stream.isOpen; at += segmentsAtOnceMax) {
    const source = trustedSource(host);
    if (!source.ok) return source.error;
    const found = await Promise.all(
      names.slice(at, at + segmentsAtOnceMax).map((name) => readSegment(source.value, name)),
    );
    await stream.send(found.map((bytes) => bytes ?? new Uint8Array(0)));
  }
  return null;
}
