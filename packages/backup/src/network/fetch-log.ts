import { backupProtocol } from '@kimberlite/node';
import type { ArchiveWriter } from './archive-writer.ts';
import type { Catalog } from '../archive/catalog.ts';
import { CommittedOps } from './committed-ops.ts';
import { requestFrames, requestOffer, SourceError, type SourceNode } from './node-requests.ts';
import { type Sources, Trimmed } from './sources.ts';

/** Received ops share a sync until the stream has caught up, or this much is waiting. */
const unsyncedBytesMax = 16_777_216;

export interface Fetching {
  readonly writer: ArchiveWriter;
  readonly sources: Sources;
  readonly signal: AbortSignal;
}

export interface LogEvents {
  /** The archive durably holds all that its source had applied. */
  readonly onCurrent: () => void;
  /** The ops between these two are lost to the archive. */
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

/** Why a node may have another history than the archive, where the hash chain cannot tell. Null if it has the same. */
export function doubtAbout(
  catalog: Catalog,
  { firstOp }: backupProtocol.Offer,
  oldestId: string | null = null,
): string | null {
  // Nodes before release 0.6.0 could learn the id late, so an archive may have the op although its catalog lacks the
  // id.
  const own = catalog.firstOp ?? (firstOp === oldestId ? oldestId : null);
  if (firstOp === null || own === null) return "its or the archive's first op is unknown";
  if (firstOp !== own) return 'it began with another first op';
  return catalog.hasMetOtherLog ? 'an earlier archiver has met another log under this cluster id' : null;
}

/** Asks for a start at or after `op`, from a node about which there is no `doubt`. */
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
