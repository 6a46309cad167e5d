import {
  assert,
  op as toOp,
  pipelineMax,
  type PrepareHeader,
  timestamp as toTimestamp,
  view as toView,
} from '@kimberlite/base';
import { summaryField } from '../core/summary.ts';
import { bodyAt, isFaultyFor, slotAt } from '../log/entries.ts';
import type { DurableSuffixEntry } from '../protocol/durable-state.ts';
import type { DoViewChangeMessage, StartViewMessage, SuffixMark } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { type Mark, markOf } from './nack-rules.ts';

export function startViewMessage<S>(r: Replica<S>, nonce: string): StartViewMessage {
  const suffix: PrepareHeader[] = [];
  for (const { op } of suffixOf(r, r.commit)) {
    const header = r.wal.entries.get(op)?.header ?? null;
    assert(header !== null, () => `the primary lacks the header of op ${op}`);
    suffix.push(header);
  }
  const commit = toOp(r.commit);
  return {
    type: 'start-view',
    from: r.self,
    view: toView(r.view),
    suffix,
    commit,
    checkpoint: r.durable.checkpoint,
    nonce,
    ...summaryField(r),
  };
}

/** The possibly uncommitted end of the log, as stored in the superblock and sent in view-change messages. */
export function suffixOf<S>(r: Replica<S>, commit: number): readonly DurableSuffixEntry[] {
  const low = Math.max(1, Math.min(r.head, Math.max(commit, r.head - pipelineMax)));
  const suffix: DurableSuffixEntry[] = [];
  for (let op = low; op <= r.head; op++) {
    const entry = r.wal.entries.get(op);
    suffix.push({ op: toOp(op), id: entry?.id ?? null, header: entry?.header ?? null });
  }
  return suffix;
}

const whereIs = <S>(r: Replica<S>, op: number, id: string | null): Mark['here'] => {
  if (id === null) return 'blank';
  if (op < r.wal.low || slotAt(r, op).durable === id) return 'durable';
  return bodyAt(r, op)?.header.id === id || slotAt(r, op).writing === id ? 'memory' : 'none';
};

/** Builds a do_view_change (Table A.3 and A.4). The present and nack bits are recomputed for each transmission. */
export function doViewChange<S>(r: Replica<S>): DoViewChangeMessage {
  assert(r.logView < r.view, 'a replica reports its log only for a view that it has not installed');
  const suffix: SuffixMark[] = r.viewChange.suffix.map(({ op, id, header }) => {
    const slot = slotAt(r, op);
    // If the op's id is unknown but its slot holds a prepare, that may be the log's prepare, so it must not be nacked.
    const uncertain = id === null && (slot.durable !== null || slot.writing !== null);
    const { present, nack } = markOf({ here: whereIs(r, op, id), faulty: isFaultyFor(slot, header) || uncertain });
    assert(!nack || id === null || slot.durable !== id, 'a durable prepare is never nacked');
    if (present && nack) r.mark('held-in-memory-only');
    if (!present && !nack) r.mark('damaged-neither-held-nor-nacked');
    if (id === null) r.mark('blank-op-reported');
    return { op, id, header, present, nack };
  });
  return {
    type: 'do-view-change',
    from: r.self,
    view: toView(r.view),
    logView: toView(r.logView),
    commit: toOp(r.commit),
    checkpoint: r.durable.checkpoint,
    head: toOp(r.viewChange.suffix.at(-1)?.op ?? 0),
    timestamp: toTimestamp(r.clock.timestamp),
    suffix,
    ...summaryField(r),
  };
}
