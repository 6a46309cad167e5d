import { assert, pipelineMax } from '@kimberlite/base';
import type { Replica } from '@kimberlite/vsr';

/** Asserts the invariants of packages/vsr/README.md that cost too much for every step of a real node. */
export function assertReplica<S>(r: Replica<S>): void {
  const { wal, replication, intake, clientTable, checkpointing, segments } = r;
  for (let op = r.commit + 1; op <= r.head; op++) {
    const [body, slot] = [wal.bodies.get(op), wal.slots.get(op)];
    assert(body === undefined || body.header.id === wal.entries.get(op)?.id, 'a body has the id of its entry');
    if (slot?.durable) assert(slot.writing === null && !slot.faulty, 'a durable slot is intact and not being written');
  }
  for (const op of replication.acks.keys()) assert(op <= r.head, 'acks are for ops in the log');
  for (const { view } of replication.stash.values()) assert(view === r.view, 'stashed prepares are of this view');
  assert(replication.stash.size <= 2 * pipelineMax, 'at most two pipelines of prepares are stashed');

  let queuedCount = intake.queue.length;
  for (const { waiting } of intake.admissions.values()) queuedCount += waiting.size;
  assert(queuedCount === intake.queuedCount, 'each queued or waiting request is counted once');

  let outcomeBytes = 0;
  for (const session of clientTable.sessions.values()) outcomeBytes += session.outcomeBytes;
  assert(outcomeBytes === clientTable.outcomeBytes, 'the bytes of the client table are those of its sessions');

  const [newest, older] = checkpointing.refs;
  if (newest && older) assert(older.header.op < newest.header.op, 'kept checkpoints are ordered newest first');

  for (const read of [segments.base, segments.fetch.walk, ...segments.retired])
    assert(read === null || segments.held.includes(read.root), 'the disk holds the root of every base and walk');
  assert(segments.adoptedBytes <= segments.appliedBytes, 'the base covers only applied changes');
  assert(segments.fetch.storing >= 0, 'the disk completes each batch of segments once');

  assertViews(r);
  assertReads(r);
}

function assertViews<S>(r: Replica<S>): void {
  const { superblock, viewChange, divergence } = r;
  assert(superblock.flushing !== null || !superblock.flushWanted, 'a flush waits only for the one in flight');
  assert(superblock.flushing !== null || r.durable.view === r.view, 'a view that is not durable is being written');
  for (const { view } of viewChange.dvcs.values()) assert(view === r.view, 'reported logs are for this view');
  assert(r.status !== 'recovering-head' || !viewChange.voted, 'a replica unsure of its head has not voted');
  if (divergence.quarantine === null && divergence.dispute === null) return;
  assert(!r.intake.serving, 'a replica that may have diverged does not serve');
  for (const acks of r.replication.acks.values())
    assert((acks & (1 << r.self)) === 0, 'a primary that may have diverged does not count its own ack');
}

function assertReads<S>({ reading }: Replica<S>): void {
  const { count, waiting, turns } = reading.answering;
  let byClient = 0;
  for (const queries of waiting.values()) byClient += queries.size;
  let byCaller = 0;
  for (const clients of turns.values()) for (const queries of clients.values()) byCaller += queries.size;
  assert(byClient === count && byCaller === count, 'a deferred query is queued once by client and once by caller');
  assert(reading.startedRound - reading.confirmedRound <= 1, 'one read round is unconfirmed at a time');
}
