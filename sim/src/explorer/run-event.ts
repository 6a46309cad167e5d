import { assert, clusterId, type Hasher, op as toOp, replicaId, unreachable } from '@kimberlite/base';
import { errorMessage } from '@kimberlite/base/internal';
import {
  type ClientReply,
  cloneReplica,
  createReplica,
  type Effect,
  type Event,
  type Message,
  step,
} from '@kimberlite/vsr';
import { registrationRequest, requestOf, worldRequest } from './cluster-requests.ts';
import { type DurableImage, readImage, recoverImage, withPrepare, withSlot, withSuperblock } from './durable-image.ts';
import { listMachine } from './list-machine.ts';
import {
  type CrashOutcome,
  kept,
  type Local,
  type LocalEvent,
  type PendingRead,
  timerBit,
  timerNames,
} from './local.ts';
import { type AlwaysProperty, PropertyError, type Violation } from './property.ts';
import { laterClock, peerRealtimeUs, resetTimeFields, stillClock, stillUs, type Subject } from './replica-fields.ts';
import { shareUnchanged } from './share-unchanged.ts';
import { replicaCount, type World } from './world.ts';

export interface Sent {
  readonly to: number;
  readonly message: Message;
}

export interface EventResult {
  readonly local: Local;
  readonly sent: readonly Sent[];
}

/** The most I/O completions that one event can cause in a world with instant disks. */
const diskWorkMax = 100;

const cluster = clusterId('e7'.repeat(16));

/** The mutable local state of a replica during one event. */
interface Running {
  replica: Subject;
  image: DurableImage;
  writes: Local['writes'];
  superblockWrite: Local['superblockWrite'];
  reads: readonly PendingRead[];
  timers: number;
  boots: number;
  readonly sent: Sent[];
}

/** Timers whose handlers act only after some time has elapsed. */
const isLater = (event: Event): boolean =>
  event.type === 'timer' && (event.timer === 'prepare' || event.timer === 'repair');

/** Runs events at a single replica with the real `step`. */
export class EventRunner {
  readonly world: World;
  private readonly hasher: Hasher;
  private readonly ignore: ReadonlySet<AlwaysProperty>;

  constructor(world: World, hasher: Hasher, ignore: ReadonlySet<AlwaysProperty>) {
    this.world = world;
    this.hasher = hasher;
    this.ignore = ignore;
  }

  /** Boots a replica from a disk image. Throws if one of its assertions fails. */
  boot(self: number, image: DurableImage, boots: number): EventResult {
    const replica = createReplica({
      cluster,
      replica: replicaId(self),
      replicaCount,
      hasher: this.hasher,
      seed: 1,
      nonce: `${self}.${boots}`,
      stateMachine: listMachine,
      durable: image.superblock,
      recovered: recoverImage(image),
    });
    const run: Running = { replica, image, writes: [], superblockWrite: null, reads: [], timers: 0, boots, sent: [] };
    this.step(run, { type: 'start' });
    if (replica.status === 'normal' && replica.view % replicaCount === self) {
      throw new PropertyError('never-resumed', `replica ${self} restarts and is the primary of view ${replica.view}`);
    }
    // The clocks are synchronized before any explored event.
    for (let from = 0; from < replicaCount; from++) {
      const pong = { type: 'pong', from: replicaId(from), sentAtUs: stillUs, realtimeUs: peerRealtimeUs } as const;
      if (from !== self) this.step(run, { type: 'message', message: pong });
    }
    this.finishDisk(run);
    return this.finish(run, null);
  }

  run(local: Local, event: LocalEvent): EventResult {
    if (event.type === 'crash') {
      return this.boot(local.replica.self, afterCrash(local, event.outcome), local.boots + 1);
    }
    const run: Running = { ...local, replica: cloneReplica(local.replica), sent: [] };
    this.dispatch(run, event);
    this.finishDisk(run);
    return this.finish(run, local);
  }

  /** Completes the I/O that is instant in this world. */
  private finishDisk(run: Running): void {
    const { slowLog, slowSuperblock } = this.world;
    for (let count = 0; ; count++) {
      assert(count < diskWorkMax, 'disk work comes to an end');
      const [write] = run.writes;
      const [read] = run.reads;
      if (!slowSuperblock && run.superblockWrite !== null) this.dispatch(run, { type: 'superblock-written' });
      else if (slowLog) return;
      else if (write !== undefined)
        this.dispatch(run, { type: 'log-written', op: write.header.op, id: write.header.id });
      else if (read !== undefined) this.dispatch(run, { type: 'read-done', op: read.op, id: read.id });
      else return;
    }
  }

  /**
   * Returns a copy of a local state for use in this runner's world, without the timers that this world does not
   * explore.
   */
  adopt(local: Local): Local {
    const explored = timerNames.filter((timer) => this.isExplored(timer));
    const timers = explored.reduce((bits, timer) => bits | (local.timers & timerBit(timer)), 0);
    return this.finish({ ...local, replica: cloneReplica(local.replica), timers, sent: [] }, null).local;
  }

  private dispatch(run: Running, event: Exclude<LocalEvent, { type: 'crash' }>): void {
    switch (event.type) {
      case 'deliver':
        return this.step(run, { type: 'message', message: event.message });
      case 'timer':
        run.timers &= ~timerBit(event.timer);
        return this.step(run, { type: 'timer', timer: event.timer });
      case 'request':
        return this.step(run, { type: 'client-requests', requests: [worldRequest(event.request, this.hasher)] });
      case 'register': {
        const all = Array.from({ length: this.world.requests }, (_, i) => registrationRequest(i + 1, this.hasher));
        return this.step(run, { type: 'client-requests', requests: all });
      }
      case 'log-written': {
        const { op, id } = event;
        const prepare = run.writes.find(({ header }) => header.op === op && header.id === id);
        assert(prepare !== undefined, 'a write that ends is under way');
        run.writes = run.writes.filter((write) => write !== prepare);
        run.image = withPrepare(run.image, prepare);
        return this.step(run, { type: 'log-written', op: prepare.header.op, id });
      }
      case 'superblock-written': {
        assert(run.superblockWrite !== null, 'a superblock write that ends is under way');
        run.image = withSuperblock(run.image, run.superblockWrite);
        run.superblockWrite = null;
        return this.step(run, { type: 'superblock-written', sequence: run.replica.superblock.flushSequence });
      }
      case 'read-done': {
        const read = run.reads.find(({ op, id }) => op === event.op && id === event.id);
        assert(read !== undefined, 'a read that ends is under way');
        run.reads = run.reads.filter((other) => other !== read);
        return this.step(run, { type: 'prepare-read', op: toOp(event.op), id: event.id, prepare: read.prepare });
      }
      default:
        unreachable(event);
    }
  }

  private step(run: Running, event: Event): void {
    const before = run.image;
    let effects: readonly Effect[];
    try {
      effects = step(run.replica, event, isLater(event) ? laterClock : stillClock);
    } catch (error) {
      throw new PropertyError('assertion', errorMessage(error));
    }
    for (const effect of effects) this.execute(run, effect);
    assert(before.superblock.view <= run.image.superblock.view, 'effects do not touch the disk at once');
  }

  private execute(run: Running, effect: Effect): void {
    switch (effect.type) {
      case 'send-message':
        return this.send(run, effect.to, effect.message);
      case 'broadcast':
        // Drop messages to any node but the three replicas, because the explorer models no others.
        for (const to of effect.to) if (to < replicaCount) this.send(run, to, effect.message);
        return;
      case 'set-timer':
        run.timers |= this.isExplored(effect.timer) ? timerBit(effect.timer) : 0;
        return;
      case 'cancel-timer':
        run.timers &= ~timerBit(effect.timer);
        return;
      case 'write-to-log': {
        const { op } = effect.prepare.header;
        assert(!run.writes.some(({ header }) => header.op === op), () => `two writes to op ${op} are under way`);
        run.writes = [...run.writes, effect.prepare];
        return;
      }
      case 'flush-to-disk':
        return this.flush(run, effect.state);
      case 'read-from-log': {
        const { op, id } = effect;
        const reads = [...run.reads, { op, id, prepare: readImage(run.image, op, id) }];
        run.reads = reads.sort((a, b) => a.op - b.op || (a.id < b.id ? -1 : 1));
        return;
      }
      case 'notify-client':
        return checkReply(run.replica, requestOf(effect.client), effect.reply);
      case 'apply-effects':
      case 'stopped':
        return;
      // Checkpoint effects are not modelled, because no exploration has enough ops to reach a checkpoint.
      case 'write-checkpoint':
      case 'read-checkpoint-part':
      case 'receive-checkpoint':
      case 'store-checkpoint-part':
      case 'hold-segments':
      case 'list-missing-segments':
      case 'store-segments':
      case 'send-segments':
      case 'trim-log':
      case 'member-replaced':
      case 'members-changed':
      case 'group-changed':
      case 'removed':
        throw new PropertyError('assertion', `${effect.type} in a world without checkpoints and changes`);
      default:
        unreachable(effect);
    }
  }

  private isExplored(timer: Extract<Effect, { type: 'set-timer' }>['timer']): boolean {
    const { heartbeats, repairAttempts, resends } = this.world;
    if (timer === 'heartbeat') return heartbeats > 0;
    if (timer === 'repair') return repairAttempts > 0;
    return resends || (timer !== 'prepare' && timer !== 'request-start-view');
  }

  private flush(run: Running, state: DurableImage['superblock']): void {
    assert(run.superblockWrite === null, 'one superblock write at a time');
    const { view, logView, commit, checkpoint } = run.image.superblock;
    if (state.view < view || state.logView < logView || state.commit < commit || state.checkpoint < checkpoint) {
      throw new PropertyError(
        'never-back',
        `replica ${run.replica.self} writes an older view, log view or commit number`,
      );
    }
    run.superblockWrite = state;
  }

  private send(run: Running, to: number, message: Message): void {
    const violation = undurableClaim(run, message);
    if (violation !== null && !this.ignore.has(violation.property))
      throw new PropertyError(violation.property, violation.message);
    if (!this.isInert(message)) run.sent.push({ to, message: withoutUnusedNonce(message, run.replica) });
  }

  /**
   * Messages that have no effect in these worlds are dropped: pings and pongs, because the clocks agree and stand
   * still, and heartbeat replies, because there are no reads and no primary abdicates.
   */
  private isInert(message: Message): boolean {
    const { type } = message;
    if (type === 'heartbeat') return this.world.heartbeats === 0;
    return type === 'ping' || type === 'pong' || type === 'heartbeat-ok';
  }

  private finish(run: Running, before: Local | null): EventResult {
    const { replica, image, writes, superblockWrite, reads, timers, boots, sent } = run;
    resetTimeFields(replica, this.world);
    const { applied } = replica.state;
    if (new Set(applied).size !== applied.length) {
      throw new PropertyError('exactly-once', `replica ${replica.self} executed ${applied.join(', ')}`);
    }
    if (before !== null) shareUnchanged(replica, before.replica);
    return { local: { replica, image, writes, superblockWrite, reads, timers, boots }, sent };
  }
}

/**
 * Clears the nonce of request_start_view unless the sender is in recovering-head status. Only such a replica checks the
 * nonce in the answer, and a replica enters that status only at boot.
 */
const withoutUnusedNonce = (message: Message, { status }: Subject): Message =>
  message.type === 'request-start-view' && status !== 'recovering-head' ? { ...message, nonce: '' } : message;

/** What the disk holds after a crash. */
export function afterCrash({ image, writes, superblockWrite }: Local, outcome: CrashOutcome): DurableImage {
  let after = outcome.superblockKept && superblockWrite !== null ? withSuperblock(image, superblockWrite) : image;
  for (const [i, prepare] of writes.entries()) {
    if (outcome.writes.charAt(i) === kept) after = withPrepare(after, prepare);
  }
  if (outcome.torn !== 0) after = withSlot(after, outcome.torn, { kind: 'torn' });
  const rotten = after.slots.get(outcome.rotted);
  if (rotten?.kind === 'intact') {
    after = withSlot(after, outcome.rotted, { kind: 'damaged', header: rotten.prepare.header });
  }
  return after;
}

/** Whatever a message claims about its sender must be on the sender's disk when it is sent. */
function undurableClaim({ image, replica }: Running, message: Message): Violation | null {
  const { view, logView } = image.superblock;
  const prefix = `replica ${replica.self} sends ${message.type} of`;
  if ('view' in message && view < message.view) {
    return { property: 'persistence', message: `${prefix} view ${message.view}, its disk has ${view}` };
  }
  const claimed = claimedLogView(message);
  if (claimed > logView) {
    return { property: 'persistence', message: `${prefix} log view ${claimed}, its disk has ${logView}` };
  }
  if (message.type === 'prepare-ok' && readImage(image, message.op, message.id) === null) {
    return { property: 'acked-durable', message: `${prefix} op ${message.op}, which its disk lacks` };
  }
  return null;
}

/** The log view that a message implies for its sender; 0: none. */
function claimedLogView(message: Message): number {
  switch (message.type) {
    case 'do-view-change':
      return message.logView;
    case 'prepare':
    case 'prepare-ok':
    case 'start-view':
    case 'heartbeat':
    case 'heartbeat-ok':
    case 'request-read-index':
    case 'read-index':
      return message.view;
    case 'ping':
    case 'pong':
    case 'start-view-change':
    case 'request-start-view':
    case 'request-headers':
    case 'headers':
    case 'request-prepare':
    case 'repair-prepare':
    case 'request-checkpoint':
    case 'request-new-checkpoint':
    case 'checkpoint-offer':
    case 'request-checkpoint-part':
    case 'checkpoint-part':
    case 'request-segments':
    case 'segments':
    case 'new-epoch':
      return 0;
    default:
      return unreachable(message);
  }
}

function checkReply(r: Subject, request: number, reply: ClientReply): void {
  if (reply.type !== 'outcome') return;
  const body = request.toString(16).padStart(2, '0');
  if (reply.op > r.commit || !r.state.applied.includes(body)) {
    throw new PropertyError('exactly-once', `request ${request} is answered, and op ${reply.op} is not committed here`);
  }
}
