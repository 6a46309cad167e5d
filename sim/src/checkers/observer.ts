import { type Checksum, type ClientId, protocolVersion } from '@kimberlite/base';
import type { Effect, KernelState } from '@kimberlite/kernel';
import type { LogMark } from '@kimberlite/log';
import type { ReplicaMark, SegmentedStates, StateMachine } from '@kimberlite/vsr';
import type { ClientMessage, Codec, ServerMessage } from '@kimberlite/wire';
import type { Call } from '../clients/history.ts';
import type { LiveEvent } from '../clients/live-client.ts';
import type { SettledCall } from '../clients/sdk-client.ts';
import type { ChannelEvent } from '../clients/subscriber.ts';
import type { ReceivedBatch } from '../clients/watcher.ts';
import type { GatewayCall } from '../workloads/gateway-calls.ts';
import type { ProgramCall } from '../workloads/program-calls.ts';
import type { ProjectCall } from '../workloads/project-calls.ts';
import type { StockCall } from '../workloads/stock.ts';
import type { DocumentRead } from '../workloads/documents.ts';
import type { SegmentArchive } from '../environment/segment-archive.ts';
import type { CrashableDisk } from '../environment/machine.ts';
import type { ApplyEffects, Awaited, Checker, Ending, LogLine, MessageType, SuperblockView, World } from './checker.ts';
import { eachHeaderRecord, eachRecord } from './durable-bytes.ts';
import { emptySuperblock, type WatchableDisk, type WatchedDisk, watchDisk } from './superblocks.ts';

type Hook = Exclude<keyof Checker, 'name' | 'sent' | 'sentTypes' | 'heard' | 'heardTypes'>;
type Listeners = { readonly [Name in Hook]: readonly NonNullable<Checker[Name]>[] };
type MessageListener = NonNullable<Checker['sent']>;
type MessageListeners = { readonly [Type in MessageType]: MessageListener[] };

function listenersOf(checkers: readonly Checker[]): Listeners {
  const of = <Name extends Hook>(name: Name): readonly NonNullable<Checker[Name]>[] => {
    const found: NonNullable<Checker[Name]>[] = [];
    for (const checker of checkers) {
      const listener = checker[name];
      if (listener !== undefined) found.push(listener);
    }
    return found;
  };
  return {
    booted: of('booted'),
    down: of('down'),
    wiped: of('wiped'),
    rolledBack: of('rolledBack'),
    recorded: of('recorded'),
    headerRecorded: of('headerRecorded'),
    superblockWritten: of('superblockWritten'),
    superblockSynced: of('superblockSynced'),
    synced: of('synced'),
    removed: of('removed'),
    executed: of('executed'),
    restored: of('restored'),
    handedOn: of('handedOn'),
    asked: of('asked'),
    told: of('told'),
    muted: of('muted'),
    journaled: of('journaled'),
    returned: of('returned'),
    callSettled: of('callSettled'),
    stockAnswered: of('stockAnswered'),
    programEnded: of('programEnded'),
    gatewayCallEnded: of('gatewayCallEnded'),
    projectAnswered: of('projectAnswered'),
    marked: of('marked'),
    documentsRead: of('documentsRead'),
    watched: of('watched'),
    liveEvent: of('liveEvent'),
    channelEvent: of('channelEvent'),
    awaited: of('awaited'),
    ended: of('ended'),
  };
}

/** Listeners are indexed by type, because most messages are heartbeats and pings, which few checkers need. */
function messageListenersOf(
  checkers: readonly Checker[],
  of: (checker: Checker) => readonly [MessageListener | undefined, readonly MessageType[] | undefined],
): MessageListeners {
  const listeners: MessageListeners = {
    prepare: [],
    'prepare-ok': [],
    heartbeat: [],
    'heartbeat-ok': [],
    'request-read-index': [],
    'read-index': [],
    ping: [],
    pong: [],
    'start-view-change': [],
    'do-view-change': [],
    'start-view': [],
    'request-start-view': [],
    'request-headers': [],
    headers: [],
    'request-prepare': [],
    'repair-prepare': [],
    'request-checkpoint': [],
    'request-new-checkpoint': [],
    'checkpoint-offer': [],
    'request-checkpoint-part': [],
    'checkpoint-part': [],
    'request-segments': [],
    segments: [],
    'new-epoch': [],
  };
  for (const checker of checkers) {
    const [listener, types] = of(checker);
    if (listener === undefined) continue;
    for (const [type, list] of Object.entries(listeners)) {
      if (types === undefined || types.some((wanted) => wanted === type)) list.push(listener);
    }
  }
  return listeners;
}

/**
 * Wraps the ports of all replicas and reports to the checkers what they send, write, execute and emit. `alive` returns
 * whether the port's process is still running: after a crash in the middle of an event-loop iteration, the rest of that
 * iteration still executes but must not be observed.
 */
export class Observer {
  private readonly listeners: Listeners;
  private readonly sent: MessageListeners;
  private readonly heard: MessageListeners;
  private readonly disks: WatchedDisk[] = [];
  private readonly superblocks: SuperblockView[] = [];
  /** By replica: a state decoded from a checkpoint that the replica has not used yet. */
  private readonly decoded: (KernelState | undefined)[] = [];
  /** The roots of states that were opened from segments. */
  private readonly roots = new WeakMap<KernelState, Checksum>();
  private readonly archive: SegmentArchive;
  /** Connection whose frame is being handled. */
  private currentConnection = 0;
  /** Encoded for a client, not yet sent. */
  private encodedForClient: readonly ServerMessage[] = [];

  constructor(archive: SegmentArchive, createCheckers: (superblock: World['superblock']) => readonly Checker[]) {
    const checkers = createCheckers((replica) => this.superblocks[replica] ?? emptySuperblock);
    this.archive = archive;
    this.listeners = listenersOf(checkers);
    this.sent = messageListenersOf(checkers, (checker) => [checker.sent, checker.sentTypes]);
    this.heard = messageListenersOf(checkers, (checker) => [checker.heard, checker.heardTypes]);
  }

  watchDisk(disk: WatchableDisk, replica: number): CrashableDisk {
    const { recorded, headerRecorded, superblockWritten, superblockSynced, synced } = this.listeners;
    const watched = watchDisk(disk, {
      wrote: (file, offset, bytes) => {
        eachRecord(file, offset, bytes, (record) => {
          for (const listener of recorded) listener(replica, record);
        });
        eachHeaderRecord(disk, file, offset, bytes, (claim) => {
          for (const listener of headerRecorded) listener(replica, claim);
        });
      },
      superblockWritten: (superblock) => {
        for (const listener of superblockWritten) listener(replica, superblock);
      },
      superblockSynced: (superblock) => {
        this.superblocks[replica] = superblock;
        for (const listener of superblockSynced) listener(replica, superblock);
      },
      wiped: () => {
        this.superblocks[replica] = emptySuperblock;
        for (const listener of this.listeners.wiped) listener(replica);
      },
      removed: (file) => {
        for (const listener of this.listeners.removed) listener(replica, file);
      },
      synced: synced.length === 0 ? null : (file) => synced.forEach((listener) => listener(replica, file)),
    });
    this.disks[replica] = watched;
    return watched;
  }

  /** Call it when a disk is copied, and call the result when that copy replaces the disk. */
  diskCopied(replica: number): () => void {
    const superblock = this.superblocks[replica] ?? emptySuperblock;
    return () => {
      this.disks[replica]?.forget();
      this.superblocks[replica] = superblock;
      for (const listener of this.listeners.rolledBack) listener(replica);
    };
  }

  watchCodec(codec: Codec, replica: number, alive: () => boolean): Codec {
    const { sent, heard } = this;
    const { asked } = this.listeners;
    return {
      ...codec,
      encodePeerMessage: (message, incarnation, version) => {
        if (alive()) for (const listener of sent[message.type]) listener(replica, message);
        return codec.encodePeerMessage(message, incarnation, version);
      },
      decodePeerMessage: (frame) => {
        const message = codec.decodePeerMessage(frame);
        if (message.ok && heard[message.value.type].length > 0 && alive()) {
          for (const listener of heard[message.value.type]) listener(replica, message.value);
        }
        return message;
      },
      decodeClientFrame: (frame) => {
        const messages = codec.decodeClientFrame(frame);
        if (messages.ok && alive())
          for (const listener of asked) listener(replica, this.currentConnection, messages.value);
        return messages;
      },
      encodeServerFrame: (messages, version) => {
        this.encodedForClient = messages;
        return codec.encodeServerFrame(messages, version);
      },
      encodeServerFrames: (messages, version) => {
        this.encodedForClient = messages;
        return codec.encodeServerFrames(messages, version);
      },
    };
  }

  watchMachine(
    machine: StateMachine<KernelState, Effect>,
    replica: number,
    alive: () => boolean,
  ): StateMachine<KernelState, Effect> {
    const { executed } = this.listeners;
    const { segmented } = machine;
    return {
      ...machine,
      ...(segmented && { segmented: (options) => this.watchOpens(segmented(options), replica, alive) }),
      decoder: () => {
        const decoder = machine.decoder();
        const finish = (): ReturnType<typeof decoder.finish> => {
          const state = decoder.finish();
          if (state.ok && alive()) this.decoded[replica] = state.value;
          return state;
        };
        return { ...decoder, finish };
      },
      apply: (state, request) => {
        if (alive()) this.observeState(replica, state);
        const applied = machine.apply(state, request);
        if (alive()) for (const listener of executed) listener({ replica, request, applied });
        return applied;
      },
      // Report a newly restored state before branching it. Restored states are recognised by identity, and the replica
      // continues with the branch, which is a different object.
      branch: (state) => {
        if (alive()) this.observeState(replica, state);
        return machine.branch?.(state) ?? state;
      },
    };
  }

  private watchOpens(
    states: SegmentedStates<KernelState>,
    replica: number,
    alive: () => boolean,
  ): SegmentedStates<KernelState> {
    const { decoded, roots } = this;
    const open = states.open.bind(states);
    states.open = function* (root) {
      const state = yield* open(root);
      if (!state.ok || !alive()) return state;
      decoded[replica] = state.value;
      roots.set(state.value, root);
      return state;
    };
    return states;
  }

  /** Reports a newly restored state. Called at the end of an event-loop iteration and before the state changes. */
  observeState(replica: number, state: KernelState): void {
    // The initial state also counts as restored: a replica without a checkpoint starts from it.
    const isDecoded = this.decoded[replica] === state;
    if (!isDecoded && state.position > 0) return;
    // Clear the decoded state only when the replica uses it. The replica may show its initial state first.
    if (isDecoded) this.decoded[replica] = undefined;
    // Checkers read a copy, so that the replica's cache stays cold.
    const root = this.roots.get(state);
    const restored = root === undefined ? state : this.archive.open(root);
    for (const listener of this.listeners.restored) listener(replica, restored);
  }

  booted(replica: number): void {
    for (const listener of this.listeners.booted) listener(replica);
  }

  down(replica: number): void {
    this.decoded[replica] = undefined;
    for (const listener of this.listeners.down) listener(replica);
  }

  /** Sets the connection of the next client frame to be decoded. */
  clientFrameReceived(connection: number): void {
    this.currentConnection = connection;
  }

  /** Reports the last encoded messages as sent to a client, once even if they span several frames. */
  clientFrameSent(replica: number, connection: number): void {
    if (this.encodedForClient.length === 0) return;
    const messages = this.encodedForClient;
    this.encodedForClient = [];
    for (const listener of this.listeners.told) listener(replica, connection, messages);
  }

  /** Reports the last encoded messages as dropped. */
  clientMuted(replica: number): void {
    const messages = this.encodedForClient;
    this.encodedForClient = [];
    for (const listener of this.listeners.muted) listener(replica, messages);
  }

  /**
   * Reports a call from the gateway to the checkers as if a client had connected and sent a hello and this one message.
   */
  callReceived(replica: number, connection: number, client: ClientId, message: ClientMessage): void {
    const hello = { type: 'hello', protocolVersion, client, cluster: null } as const;
    for (const listener of this.listeners.asked) listener(replica, connection, [hello, message]);
  }

  callReplied(replica: number, connection: number, messages: readonly ServerMessage[], isMuted: boolean): void {
    if (isMuted) for (const listener of this.listeners.muted) listener(replica, messages);
    else for (const listener of this.listeners.told) listener(replica, connection, messages);
  }

  gatewayCallEnded(call: GatewayCall): void {
    for (const listener of this.listeners.gatewayCallEnded) listener(call);
  }

  journaled(replica: number, line: LogLine): void {
    for (const listener of this.listeners.journaled) listener(replica, line);
  }

  handedOn(replica: number, effects: ApplyEffects): void {
    for (const listener of this.listeners.handedOn) listener(replica, effects);
  }

  returned(call: Call): void {
    for (const listener of this.listeners.returned) listener(call);
  }

  callSettled(call: SettledCall): void {
    for (const listener of this.listeners.callSettled) listener(call);
  }

  stockAnswered(call: StockCall): void {
    for (const listener of this.listeners.stockAnswered) listener(call);
  }

  programEnded(call: ProgramCall): void {
    for (const listener of this.listeners.programEnded) listener(call);
  }

  projectAnswered(call: ProjectCall): void {
    for (const listener of this.listeners.projectAnswered) listener(call);
  }

  marked(replica: number, name: ReplicaMark | LogMark): void {
    for (const listener of this.listeners.marked) listener(replica, name);
  }

  documentsRead(read: DocumentRead): void {
    for (const listener of this.listeners.documentsRead) listener(read);
  }

  watched(batch: ReceivedBatch): void {
    for (const listener of this.listeners.watched) listener(batch);
  }

  liveEvent(client: number, event: LiveEvent): void {
    for (const listener of this.listeners.liveEvent) listener(client, event);
  }

  channelEvent(client: number, event: ChannelEvent): void {
    for (const listener of this.listeners.channelEvent) listener(client, event);
  }

  awaited(): readonly Awaited[] {
    return this.listeners.awaited.flatMap((listener) => listener());
  }

  ended(ending: Ending): void {
    for (const listener of this.listeners.ended) listener(ending);
  }
}
