import { assert, pipelineMax } from '@kimberlite/base';
import { isNormalPrimary } from './core/role.ts';
import type { Replica } from './replica.ts';

/** Asserts the invariants documented on `Replica`. They are cheap, so every step checks them, also in production. */
export function checkInvariants<S>(r: Replica<S>): void {
  const { last } = r;
  assert(r.view >= last.view, 'the view never decreases');
  assert(r.logView >= last.logView, 'the log view never decreases');
  assert(r.commit >= last.commit, 'the commit number never decreases');
  assert(r.checkpoint >= last.checkpoint, 'the checkpoint op never decreases');
  assert(r.logView <= r.view, 'the log view never exceeds the view');
  assert(r.applied <= r.commit, 'only committed ops are applied');
  assert(r.commit <= r.head, 'committed ops are in the log');
  assert(r.head - r.commit <= pipelineMax, () => `${r.head - r.commit} uncommitted ops exceed the pipeline limit`);
  assert(r.durable.view <= r.view && r.durable.logView <= r.logView, 'memory is never behind the superblock');
  if (r.status === 'normal') {
    const settled = r.logView === r.view && r.durable.view === r.view && r.durable.logView === r.view;
    assert(settled, 'the view and log view of a normal replica are durable');
  }
  if (!isNormalPrimary(r)) {
    assert(
      r.replication.acks.size === 0 && r.intake.queue.length === 0 && r.reading.indexRequests.length === 0,
      'only a primary holds acks or requests',
    );
    assert(r.status === 'normal' || r.reading.queries.size === 0, 'a linearizable query does not outlive its view');
  }
  assert(
    !r.intake.serving || (isNormalPrimary(r) && (r.applied === r.commit || r.execution.partial !== null)),
    'a serving primary has applied what is committed, unless it waits for a segment',
  );
  assert(r.reading.answering.fresh.length === 0, 'a due answer is started or deferred in its step');
  last.view = r.view;
  last.logView = r.logView;
  last.commit = r.commit;
  last.checkpoint = r.checkpoint;
}
