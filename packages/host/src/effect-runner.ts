import {
  assert,
  type CheckpointRef,
  type ClientId,
  checkpointParts,
  type ReplicaId,
  unreachable,
} from '@kimberlite/base';
import type { SegmentWalk } from '@kimberlite/log';
import {
  type ClientReply,
  type Effect,
  encodeDurableState,
  type Group,
  type Message,
  takeMessages,
} from '@kimberlite/vsr';
import { WorkSlices } from './clients/work-slices.ts';
import type { HostContext } from './context/host-context.ts';
import type { MembersChanged, Replaced } from './context/host-options.ts';
import type { ScrubSchedule } from './monitors/scrub-schedule.ts';
import type { SyncProgress } from './monitors/sync-progress.ts';
import { readForPeer } from './segments/read-for-peer.ts';

export interface EffectRunnerOptions<State, E> extends HostContext<State> {
  readonly scrub: ScrubSchedule<State>;
  readonly sync: SyncProgress;
  readonly reply: (client: ClientId, reply: ClientReply) => void;
  applied(applied: Extract<Effect<E>, { readonly type: 'apply-effects' }>): void;
  /** Adds the host's own fields to a message for one peer. */
  readonly annotate: (message: Message) => Message;
  readonly onGroup: (group: Group) => void;
  readonly onRemoved: () => void;
  readonly onStopped: () => void;
}

/** Executes the replica's effects, each once and in order. Completions come back as events. */
export class EffectRunner<State, E> {
  private readonly options: EffectRunnerOptions<State, E>;
  /** The callbacks of pending operator requests, by ticket. */
  private readonly replacing = new Map<number, (result: Replaced) => void>();
  private readonly changing = new Map<number, (result: MembersChanged) => void>();
  private nextTicket = 1;
  /** The effects of the latest step, and how many of them have been started. */
  private effects: Effect<E>[] = [];
  private started = 0;
  private walk: { readonly id: number; readonly steps: SegmentWalk } | undefined;
  /** Delivers one completed read per event-loop iteration, because the replica then decodes or applies it. */
  private readonly readResults: WorkSlices;

  constructor(options: EffectRunnerOptions<State, E>) {
    this.options = options;
    this.readResults = new WorkSlices((callback) => options.host.ports.timers.defer(callback), 1);
  }

  /** Registers a callback for `replace-member`, and returns its ticket. */
  awaitReplaced(done: (result: Replaced) => void): number {
    this.replacing.set(this.nextTicket, done);
    return this.nextTicket++;
  }

  /** Returns a ticket for a `change-members` event. `done` receives its result. */
  awaitChanged(done: (result: MembersChanged) => void): number {
    this.changing.set(this.nextTicket, done);
    return this.nextTicket++;
  }

  executeStep(effects: Effect<E>[]): void {
    this.effects = effects;
    for (this.started = 0; this.started < effects.length;) this.execute(effects[this.started++] as Effect<E>);
    effects.length = 0;
  }

  /**
   * Sends messages in the middle of a slow step or effect. Messages among the pending effects are sent first, to keep
   * the order.
   */
  sendNow(messages: readonly Effect<E>[]): void {
    for (const message of [...takeMessages(this.effects, this.started), ...messages]) this.execute(message);
    this.options.host.ports.network.flush?.();
  }

  private execute(effect: Effect<E>): void {
    const { host, scrub, sync, post } = this.options;
    const { timers } = host.ports;
    const log = this.options.log();
    assert(log !== undefined, 'a replica that steps has a log');
    switch (effect.type) {
      case 'send-message':
        return this.sendToPeers([effect.to], this.options.annotate(effect.message));
      case 'broadcast':
        return this.sendToPeers(effect.to, effect.message);
      case 'set-timer':
        return timers.set(effect.timer, effect.delayMs);
      case 'cancel-timer':
        return timers.cancel(effect.timer);
      case 'write-to-log': {
        const { op, id } = effect.prepare.header;
        // Send the buffered prepares before writing locally. The backups need a round trip as well as a write, and the
        // I/O thread that this write wakes may take the processor.
        host.ports.network.transmit?.();
        return log.append(effect.prepare, () => {
          scrub.appended(op, id);
          post({ type: 'log-written', op, id });
        });
      }
      case 'flush-to-disk': {
        const { sequence, state } = effect;
        const written = (): void => post({ type: 'superblock-written', sequence });
        return log.writeSuperblock(sequence, encodeDurableState(state), written);
      }
      case 'read-from-log': {
        const { op, id } = effect;
        return log.read(op, id, (prepare) =>
          this.readResults.add(() => post({ type: 'prepare-read', op, id, prepare })),
        );
      }
      case 'write-checkpoint': {
        const { op } = effect.header;
        const written = (ref: CheckpointRef | null): void => post({ type: 'checkpoint-written', op, ref });
        return log.writeCheckpoint(effect.header, effect.content, written, effect.segments);
      }
      case 'hold-segments':
        return log.segments.hold(effect.roots, effect.fetching);
      case 'list-missing-segments': {
        const { walk, root, countMax } = effect;
        if (this.walk?.id !== walk) this.walk = { id: walk, steps: log.segments.walk(root) };
        return this.walk.steps.next(countMax, (missing) => post({ type: 'missing-segments-listed', walk, missing }));
      }
      case 'store-segments': {
        const names = effect.segments.map(({ name }) => name);
        return log.segments.store(effect.segments, (stored) => {
          if (stored) host.ports.metrics.count('segments_fetched_total', names.length);
          if (stored) scrub.segmentsStored(names);
          if (stored) for (const { bytes } of effect.segments) sync.stored(bytes.length);
          post({ type: 'segments-stored', names, stored });
        });
      }
      case 'send-segments':
        return readForPeer(log.segments, effect.names, (answer) =>
          this.sendToPeers([effect.to], { type: 'segments', from: host.replica, ...answer }),
        );
      case 'read-checkpoint-part': {
        const { ref, part, to } = effect;
        const answer = (bytes: Uint8Array | null): void =>
          this.readResults.add(() => post({ type: 'checkpoint-part-read', ref, part, to, bytes }));
        if (part === checkpointParts(ref.contentBytes)) return log.readManifest(ref, answer);
        return log.readCheckpointPart(ref, part, answer);
      }
      case 'receive-checkpoint': {
        const { checksum } = effect.ref;
        return log.receiveCheckpoint(effect.ref, effect.manifest, (missing) =>
          post({ type: 'checkpoint-receiving', checksum, missing }),
        );
      }
      case 'store-checkpoint-part': {
        const { ref, part, bytes } = effect;
        return log.storeCheckpointPart(ref, part, bytes, (stored) => {
          if (stored) sync.stored(bytes.length);
          post({ type: 'checkpoint-part-stored', checksum: ref.checksum, part, stored });
        });
      }
      case 'trim-log':
        return log.trim(effect.op, effect.keep);
      case 'notify-client':
        return this.options.reply(effect.client, effect.reply);
      case 'apply-effects':
        return this.options.applied(effect);
      case 'member-replaced': {
        const answer = this.replacing.get(effect.ticket);
        this.replacing.delete(effect.ticket);
        return answer?.(effect.result);
      }
      case 'members-changed': {
        const answer = this.changing.get(effect.ticket);
        this.changing.delete(effect.ticket);
        return answer?.(effect.result);
      }
      case 'group-changed':
        return this.options.onGroup(effect.membership.group);
      case 'removed':
        return this.options.onRemoved();
      case 'stopped':
        return this.options.onStopped();
      default:
        unreachable(effect);
    }
  }

  /** Sends a message to each peer. It reuses the encoded frame for consecutive peers with the same protocol version. */
  private sendToPeers(peers: readonly ReplicaId[], message: Message): void {
    const { codec, ports } = this.options.host;
    const { network } = ports;
    let frame: Uint8Array | undefined;
    let frameVersion = 0;
    for (const to of peers) {
      const version = network.versionTo?.(to) ?? codec.versions.newest;
      if (frame === undefined || version !== frameVersion) {
        frame = codec.encodePeerMessage(message, this.options.replica()?.members.incarnation ?? 0, version);
        frameVersion = version;
      }
      network.send(to, frame);
    }
  }
}
