import { assert } from '@kimberlite/base';
import type { Message } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { isNormalPrimary, isVoter } from './role.ts';

/**
 * Asserts that the replica is in a position to send this message. Peers treat acks, votes and a primary's messages as
 * promises, so a wrong one could lose a committed op. Messages that only ask for data or supply it need no check.
 */
export function assertMaySend<S>(r: Replica<S>, message: Message): void {
  const { type } = message;
  if (type === 'prepare' || type === 'heartbeat' || type === 'start-view' || type === 'read-index') {
    assert(isNormalPrimary(r), 'only a normal primary leads a view');
  } else if (type === 'prepare-ok') {
    assert(r.status === 'normal' && isVoter(r), 'only a normal voter sends an ack');
    assert(r.stateSync.syncing === null, 'a syncing replica sends no ack');
    assert(
      r.divergence.quarantine === null && r.divergence.dispute === null,
      'a replica that may have diverged sends no ack',
    );
  } else if (type === 'heartbeat-ok') {
    assert(r.status === 'normal', 'only a normal replica confirms a view');
  } else if (type === 'start-view-change' || type === 'do-view-change') {
    assert(r.status !== 'recovering-head' && isVoter(r), 'only a voter that is sure of its head votes');
  } else return;
  assert(message.view === r.view && r.durable.view === r.view, 'a replica acts only in its current, durable view');
}
