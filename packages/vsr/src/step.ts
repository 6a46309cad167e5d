import { assert, epochOf, replicasMax, unreachable } from '@kimberlite/base';
import { considerErasure } from './checkpoint/erasure.ts';
import { onCheckpointTimer, onCheckpointWritten } from './checkpoint/handlers.ts';
import { renewHold } from './checkpoint/holds.ts';
import { onRequestNewCheckpoint, onShortenReplay } from './checkpoint/shorten-handlers.ts';
import { onPing, onPong, sendPings } from './clock/handlers.ts';
import { readClock } from './clock/read-clock.ts';
import { onAuditTimer } from './divergence/audit-handlers.ts';
import { checkDivergence } from './divergence/quarantine.ts';
import { watchWaiting } from './failure-detection/abdication.ts';
import { notePeerDown, notePeerUp } from './failure-detection/down-peers.ts';
import {
  onAbdicateTimer,
  onHeartbeat,
  onHeartbeatOk,
  onHeartbeatTimeout,
  onHeartbeatTimer,
} from './failure-detection/handlers.ts';
import { checkInvariants } from './invariants.ts';
import { onDiskFull, onLogWritten } from './log/handlers.ts';
import { enterNextEpoch, onNewEpoch } from './membership/epoch-handlers.ts';
import { answerOldEpoch, answerOldIncarnation, askForEpoch } from './membership/epoch-messages.ts';
import { onChangeMembers } from './membership/reconfiguration-handlers.ts';
import { onReplaceMember } from './membership/replacement-handlers.ts';
import { isFenced } from './membership/state.ts';
import type { Effect } from './protocol/effect.ts';
import type { ClockReading, Event, TimerName } from './protocol/event.ts';
import type { Message } from './protocol/message.ts';
import { advanceBackupReads } from './reads/backup-reads.ts';
import { cancelQueries } from './reads/cancellation.ts';
import { onAnswerTimer, onClientQueries, onReadRoundTimer } from './reads/handlers.ts';
import { onReadIndex, onRequestReadIndex } from './replication/read-index-handlers.ts';
import { onStart } from './recovery/handlers.ts';
import { acceptsHistory, advanceOwnMark } from './recovery/old-copies.ts';
import {
  onHeaders,
  onPrepareRead,
  onRepairPrepare,
  onRepairTimer,
  onRequestHeaders,
  onRequestPrepare,
} from './repair/handlers.ts';
import { onCheckpointDamaged, onDamageFound } from './repair/scrub-handlers.ts';
import type { Replica } from './replica.ts';
import { onPrepare, onPrepareOk, onPrepareTimer } from './replication/handlers.ts';
import { proposeSystemOp } from './requests/due-commands.ts';
import { dropWaiting } from './requests/admission.ts';
import { onClientRequests, onDueTimer, onRestTimer } from './requests/handlers.ts';
import { considerAdoption } from './segments/adoption.ts';
import { considerSegmentCheck, requestSegmentCheck } from './segments/check.ts';
import { considerConfirmation } from './segments/confirm-base.ts';
import { needSegment } from './segments/fetch.ts';
import {
  onAdoptTimer,
  onSearchTimer,
  onSegments,
  onSegmentsDamaged,
  onSegmentsListed,
  onSegmentsStored,
  onSegmentTimer,
} from './segments/handlers.ts';
import { handOver, handOverIfDrained, onStop, onTransfer } from './shutdown/handlers.ts';
import {
  onCheckpointOffer,
  onCheckpointPart,
  onCheckpointPartStored,
  onCheckpointReceiving,
  onSyncTimer,
} from './state-sync/fetch-handlers.ts';
import { followHeldPeer, onDiskShort, releaseIdleHolds } from './state-sync/hold-handlers.ts';
import { onCheckpointPartRead, onContinueTimer } from './state-sync/load-handlers.ts';
import { onRequestCheckpoint, onRequestCheckpointPart, onRequestSegments } from './state-sync/serve-handlers.ts';
import { onCheckpointSpace } from './space/handlers.ts';
import { onSuperblockWritten } from './superblock/handlers.ts';
import { onDoViewChange, onViewChangeTimer, sendDoViewChange } from './view-change/do-view-change-handlers.ts';
import { onRequestStartView, onRequestStartViewTimer, onStartView } from './view-change/start-view-handlers.ts';
import { onStartViewChange } from './view-change/vote-handlers.ts';

/**
 * Handles one event: mutates `replica` and returns the effects for the host. The result depends only on the arguments.
 * Throws on a broken invariant, irreparable damage, an unsupported protocol version, or if the replica was replaced.
 * The replica must not be used after a throw.
 */
export function step<S, E = unknown>(replica: Replica<S, E>, event: Event, clock: ClockReading): Effect<E>[] {
  if (replica.shutdown.stopped) return [];
  readClock(replica, clock);
  replica.out = [];
  replica.reading.answering.examined = 0;
  const { commit, status, view, head } = replica;
  onEvent(replica, event);
  if (status === 'normal' && replica.view === view)
    assert(replica.head >= head, 'the head never decreases within a view');
  if (replica.commit > commit) handOverIfDrained(replica);
  considerConfirmation(replica);
  advanceBackupReads(replica);
  enterNextEpoch(replica);
  checkDivergence(replica);
  considerAdoption(replica);
  considerErasure(replica);
  considerSegmentCheck(replica);
  releaseIdleHolds(replica);
  replica.segments.states?.trim();
  watchWaiting(replica);
  checkInvariants(replica);
  if (replica.shutdown.stopped) replica.out.push({ type: 'stopped' });
  const { out } = replica;
  replica.out = [];
  return out;
}

function onEvent<S>(r: Replica<S>, event: Event): void {
  switch (event.type) {
    case 'start':
      return onStart(r);
    case 'message':
      return onMessage(r, event.message, event.incarnation ?? 0);
    case 'client-requests':
      return onClientRequests(r, event.requests);
    case 'client-queries':
      return onClientQueries(r, event.queries);
    case 'timer':
      return onTimer(r, event.timer);
    case 'log-written':
      return onLogWritten(r, event.op, event.id);
    case 'superblock-written':
      return onSuperblockWritten(r, event.sequence);
    case 'prepare-read':
      return onPrepareRead(r, event.op, event.id, event.prepare);
    case 'checkpoint-written':
      return onCheckpointWritten(r, event.op, event.ref);
    case 'checkpoint-part-read':
      return onCheckpointPartRead(r, event);
    case 'checkpoint-receiving':
      return onCheckpointReceiving(r, event.checksum, event.missing);
    case 'checkpoint-part-stored':
      return onCheckpointPartStored(r, event.checksum, event.part, event.stored);
    case 'damage-found':
      return onDamageFound(r, event.op, event.id);
    case 'checkpoint-damaged':
      return onCheckpointDamaged(r, event.ref);
    case 'missing-segments-listed':
      return onSegmentsListed(r, event.walk, event.missing);
    case 'segments-stored':
      return onSegmentsStored(r, event.names, event.stored);
    case 'segment-lost':
      return needSegment(r, event.name, false);
    case 'segments-damaged':
      return onSegmentsDamaged(r, event);
    case 'check-segments':
      return requestSegmentCheck(r);
    case 'disk-full':
      return onDiskFull(r, event.full);
    case 'disk-short':
      return onDiskShort(r, event.isShort);
    case 'replace-member':
      return onReplaceMember(r, event.replica, event.ticket);
    case 'change-members':
      return onChangeMembers(r, event.change, event.ticket, event.dryRun);
    case 'system-command':
      return proposeSystemOp(r, { type: 'command', body: event.body });
    case 'checkpoint-wanted':
      return proposeSystemOp(r, { type: 'checkpoint' });
    case 'shorten-replay':
      return onShortenReplay(r);
    case 'checkpoint-space':
      return onCheckpointSpace(r, event);
    case 'client-left':
      return dropWaiting(r, event.client);
    case 'queries-cancelled':
      return cancelQueries(r, event.client, event.queries);
    case 'peer-down':
      return notePeerDown(r, event.replica);
    case 'transfer':
      return onTransfer(r);
    case 'stop':
      return onStop(r);
    default:
      return unreachable(event);
  }
}

function onMessage<S>(r: Replica<S>, m: Message, incarnation: number): void {
  if (m.from === r.self || m.from >= replicasMax) return;
  if (isFenced(r, m.from, incarnation)) return answerOldIncarnation(r, m.from, incarnation);
  if (!acceptsHistory(r, m, incarnation)) return;
  notePeerUp(r, m.from);
  if ('view' in m) {
    const epoch = epochOf(m.view);
    if (epoch < r.group.epoch) return answerOldEpoch(r, m.from);
    if (epoch > r.group.epoch) return askForEpoch(r, m.from);
  }
  switch (m.type) {
    case 'prepare':
      return onPrepare(r, m);
    case 'prepare-ok':
      return onPrepareOk(r, m);
    case 'heartbeat':
      return onHeartbeat(r, m);
    case 'heartbeat-ok':
      return onHeartbeatOk(r, m);
    case 'request-read-index':
      return onRequestReadIndex(r, m);
    case 'read-index':
      return onReadIndex(r, m);
    case 'ping':
      followHeldPeer(r, m);
      return onPing(r, m);
    case 'pong':
      return onPong(r, m);
    case 'start-view-change':
      return onStartViewChange(r, m);
    case 'do-view-change':
      return onDoViewChange(r, m);
    case 'start-view':
      return onStartView(r, m);
    case 'request-start-view':
      return onRequestStartView(r, m);
    case 'request-headers':
      renewHold(r, m.from);
      return onRequestHeaders(r, m);
    case 'headers':
      return onHeaders(r, m);
    case 'request-prepare':
      renewHold(r, m.from);
      return onRequestPrepare(r, m);
    case 'repair-prepare':
      return onRepairPrepare(r, m);
    case 'request-checkpoint':
      return onRequestCheckpoint(r, m);
    case 'request-new-checkpoint':
      return onRequestNewCheckpoint(r, m);
    case 'checkpoint-offer':
      return onCheckpointOffer(r, m);
    case 'request-checkpoint-part':
      return onRequestCheckpointPart(r, m);
    case 'checkpoint-part':
      return onCheckpointPart(r, m);
    case 'request-segments':
      return onRequestSegments(r, m);
    case 'segments':
      return onSegments(r, m);
    case 'new-epoch':
      return onNewEpoch(r, m);
    default:
      return unreachable(m);
  }
}

function onTimer<S>(r: Replica<S>, timer: TimerName): void {
  switch (timer) {
    case 'heartbeat':
      return onHeartbeatTimer(r);
    case 'heartbeat-timeout':
      return onHeartbeatTimeout(r);
    case 'prepare':
      return onPrepareTimer(r);
    case 'read-round':
      return onReadRoundTimer(r);
    case 'answer':
      return onAnswerTimer(r);
    case 'abdicate':
      return onAbdicateTimer(r);
    case 'view-change':
      return onViewChangeTimer(r);
    case 'do-view-change':
      return sendDoViewChange(r);
    case 'request-start-view':
      return onRequestStartViewTimer(r);
    case 'repair':
      return onRepairTimer(r);
    case 'ping':
      advanceOwnMark(r);
      return sendPings(r);
    case 'sync':
      return onSyncTimer(r);
    case 'checkpoint':
      return onCheckpointTimer(r);
    case 'adopt':
      return onAdoptTimer(r);
    case 'search':
      return onSearchTimer(r);
    case 'segments':
      return onSegmentTimer(r);
    case 'audit':
      return onAuditTimer(r);
    case 'go-on':
      return onContinueTimer(r);
    case 'due':
      return onDueTimer(r);
    case 'rest':
      return onRestTimer(r);
    case 'stop':
      return handOver(r);
    default:
      return unreachable(timer);
  }
}
