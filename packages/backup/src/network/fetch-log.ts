import { backupProtocol } from '@kimberlite/node';
import type { ArchiveWriter } from './archive-writer.ts';
import type { Catalog } from '../archive/catalog.ts';
import { CommittedOps } from './committed-ops.ts';
import { requestFrames, requestOffer, SourceError, type SourceNode } from './node-requests.ts';
import { type Sources, Trimmed } from './sources.ts';

/**
 * Received ops are buffered and then written with one sync, once the stream has caught up or this many bytes are
 * waiting.
 */
const unsyncedBytesMax = 16_777_216;

export interface Fetching {
  readonly writer: ArchiveWriter;
  readonly sources: Sources;
  readonly signal: AbortSignal;
}

export interface LogEvents {
  /** Called when the archive durably holds every op that the sending node had applied. */
  readonly onCurrent: () => void;
  /** Called when the archive has to skip ops: its log ends at `last` and continues after `next`. */
  readonly onGap: (last: backupProtocol.OpMark, next: backupProtocol.OpMark) => void;
}

async function fetchStream({ writer, signal }: Fetching, node: SourceNode, events: LogEvents): Promise<void> {
  const { end } = writer.log;
  const ops = new CommittedOps(end);
  let progress: backupProtocol.Progress | null = null;
  const store = (): void => {
    const [committed, noted] = [ops.take(), progress];
    progress = null;
    writer.append(committed);
    if (noted === null) return;
    writer.noteProgress(noted);
    events.onCurrent();
  };
  try {
    for await (const frames of requestFrames(node, backupProtocol.paths.log, { after: end.op }, signal)) {
      for (const frame of frames) {
        if (frame instanceof Uint8Array) ops.add(frame);
        else if (ops.confirm(frame)) progress = frame;
      }
      if (progress !== null || ops.bytes >= unsyncedBytesMax) store();
    }
  } catch (error) {
    // Store the ops received so far only if the node failed. Any other error may be a failed write, after which nothing
    // may be appended.
    if (!(error instanceof SourceError)) throw error;
    store();
    if (error.code === 'OtherHistory') writer.noteHistory('other');
    throw error;
  }
  store();
}

/**
 * Checks that a node has the same history as the archive by comparing the ids of their first ops, for when the hash
 * chain cannot link the two. Returns the reason to doubt it, or null if there is none.
 */
export function doubtAbout(
  catalog: Catalog,
  { firstOp }: backupProtocol.Offer,
  oldestId: string | null = null,
): string | null {
  // If the catalog lacks the id of the cluster's first op, use the id of the archive's oldest op, provided that it
  // matches the node's. Nodes before release 0.6.0 could learn the id late, so the catalog may never have received it.
  const own = catalog.firstOp ?? (firstOp === oldestId ? oldestId : null);
  if (firstOp === null || own === null) return "its or the archive's first op is unknown";
  if (firstOp !== own) return 'it began with another first op';
  return catalog.hasMetOtherLog ? 'an earlier archiver has met another log under this cluster id' : null;
}

/**
 * Asks the nodes for a checkpoint to start from, at or after `op`. A node is skipped if `doubt` returns a reason to
 * distrust its offer.
 */
export const offerFrom = (
  { sources, signal }: Fetching,
  op: number,
  doubt: (offer: backupProtocol.Offer) => string | null = () => null,
): Promise<backupProtocol.Offer> =>
  sources.use(signal, async (node) => {
    const offer = await requestOffer(node, signal);
    const reason = doubt(offer);
    if (reason !== null) throw new SourceError('OtherHistory', reason);
    if (offer.start.op < op) throw new SourceError('Unavailable', `it has no checkpoint at or after op ${op} yet`);
    return offer;
  });

/**
 * Appends the committed log until the signal aborts. Where the cluster has trimmed it, continues after a checkpoint.
 */
export async function fetchLog(fetching: Fetching, events: LogEvents): Promise<never> {
  const { writer, sources, signal } = fetching;
  for (;;) {
    try {
      await sources.use(
        signal,
        (node) => fetchStream(fetching, node, events),
        () => writer.log.end.op,
      );
    } catch (error) {
      if (!(error instanceof Trimmed)) throw error;
      const last = writer.log.end;
      const { catalog } = writer;
      const oldestId = catalog.firstOp === null ? await writer.oldestId(signal) : null;
      const doubt = (offer: backupProtocol.Offer): string | null => {
        // If neither the archive nor the node knows the cluster's first op, assume that it is the same cluster. One
        // that had been formatted again would know its first op before trimming it.
        if (offer.firstOp === null && catalog.firstOp === null && !catalog.hasMetOtherLog) return null;
        const reason = writer.isRestorable && last.op > 0 ? doubtAbout(catalog, offer, oldestId) : null;
        return reason && `it has trimmed op ${last.op + 1}, and ${reason}`;
      };
      const { start, firstOp } = await offerFrom(fetching, last.op + 1, doubt);
      writer.catalog.firstOp = firstOp;
      writer.skipTo(start);
      events.onGap(last, start);
    }
  }
}
