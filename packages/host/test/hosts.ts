import { createKernelStateMachine } from '@kimberlite/adapter';
import { assert, clusterId, crc32, ownVersions, replicaId, seedRandom } from '@kimberlite/base';
import { type Heap, Host, type LogHistoryStore, type Ports, type ScrubPositions } from '@kimberlite/host';
import { formatLog, type Geometry } from '@kimberlite/log';
import { encodeDurableState, initialDurableState, type MessageType } from '@kimberlite/vsr';
import { type ClientMessage, createCodec, encodeCommands, isPresenceFrame, type ServerMessage } from '@kimberlite/wire';
import { createSimDisk, type SimDisk } from '../../../sim/src/environment/disk.ts';
import { hasher } from '../../log/test/harness.ts';

const codec = createCodec({ hasher });
const ignored = (): void => {};

type KernelState = ReturnType<ReturnType<typeof createKernelStateMachine>['initial']>;
type Reply = Extract<ServerMessage, { type: 'reply' }>['reply'];
export type Commands = Parameters<typeof encodeCommands>[0];

interface HostsOptions {
  readonly count?: number;
  readonly versionMax?: number;
  readonly cacheBytes?: number;
  /** Replaces methods of a replica's disk. */
  readonly disk?: (disk: Ports['disk'], replica: number) => void;
  /** The replicas that speak only protocol version 1. */
  readonly old?: readonly number[];
  /** The replicas that no message reaches or leaves. */
  readonly absent?: readonly number[];
  /** How far a replica's wall clock is ahead. */
  readonly clockErrorMs?: (replica: number) => number;
  /** The time that a replica has spent computing, which advances only its monotonic clock. */
  readonly computedMs?: (replica: number) => number;
  readonly checkpointInterval?: number;
  readonly scrubPositions?: ScrubPositions;
  readonly logHistory?: (replica: number) => LogHistoryStore;
  readonly geometry?: Geometry;
  readonly stateMachine?: (replica: number) => ReturnType<typeof createKernelStateMachine>;
  readonly heap?: (replica: number, later: (work: () => void) => void) => Heap;
}

/** Hosts on simulated disks in virtual time, with one client session on the first primary. */
export class Hosts {
  all: readonly Host<KernelState>[];
  readonly primary: number;
  readonly backups: readonly number[];
  readonly disks: SimDisk[] = [];
  /** The types of the messages that each `flush` of a network followed, and its notices of pauses. */
  readonly flushed: string[] = [];
  /** How far a blocking read advances its host's monotonic clock. */
  usPerRead = 0;
  msPerDiskCall = 0;
  readonly logged: string[] = [];
  drops: (from: number, to: number, type: MessageType) => boolean = () => false;
  delayMs: (type: MessageType) => number = () => 1;
  /** The disks complete only this many more calls. */
  diskCallsLeft = Number.POSITIVE_INFINITY;
  /** The replica whose disk completes nothing for now. */
  hungDisk: number | undefined;
  /** What the clients other than the session's were sent, by connection. */
  readonly sent = new Map<number, ServerMessage[]>();
  /** The bytes that a client has yet to read, by connection. */
  readonly unreadBytes = new Map<number, number>();
  nowMs = 1;
  private readonly due = new Map<number, (() => void)[]>();
  private readonly received: ServerMessage[] = [];
  private session = 0;
  private number = 0;

  constructor(options: HostsOptions = {}) {
    this.all = Array.from({ length: options.count ?? 3 }, (_, replica) => this.create(replica, options));
    for (const host of this.all) host.setVersionMax(options.versionMax);
    for (const host of this.all) host.start(ignored);
    this.run(2_000);
    this.primary = this.all.findIndex((host) => host.status()?.role === 'primary');
    this.backups = [...this.all.keys()].filter((replica) => replica !== this.primary);
    this.connect(ownVersions.newest);
    const body = new Uint8Array(0);
    this.post({ type: 'request', request: { session: 0, number: 0, floor: 0, checksum: hasher(body), body } });
    const [reply] = this.replies();
    assert(reply?.type === 'registered', 'the client has a session');
    this.session = reply.session;
  }

  host(replica: number | undefined = this.primary): Host<KernelState> {
    const host = this.all[replica];
    assert(host !== undefined, 'the replica exists');
    return host;
  }

  /** Cuts the power of all hosts, and starts them again. */
  restart(options: HostsOptions): void {
    this.due.clear();
    this.diskCallsLeft = Number.POSITIVE_INFINITY;
    for (const disk of this.disks) disk.crash();
    this.all = this.all.map((_, replica) => this.create(replica, options));
    for (const host of this.all) host.start(ignored);
    this.run(1_000);
    this.connect(ownVersions.newest);
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs++) {
      for (const work of this.due.get(this.nowMs) ?? []) work();
      this.due.delete(this.nowMs);
    }
  }

  connect(protocolVersion: number, replica = this.primary): void {
    this.host(replica).clientClosed(1);
    this.host(replica).clientOpened(1);
    this.post(
      { type: 'hello', protocolVersion, protocolVersionOldest: 1, client: 'a'.repeat(32), cluster: null },
      replica,
    );
  }

  /** Sends a request and returns its number. */
  send(commands: Commands, number = ++this.number, floor = number): number {
    const body = encodeCommands(commands);
    this.post({ type: 'request', request: { session: this.session, number, floor, checksum: hasher(body), body } });
    return number;
  }

  /** Registers another client on the primary. Returns a function that sends a request; the replies go to `sent`. */
  addClient(connection: number): (commands: Commands) => void {
    const received: ServerMessage[] = [];
    const post = (message: object): void => this.post(message, this.primary, connection);
    const request = (session: number, number: number, body: Uint8Array): void =>
      post({ type: 'request', request: { session, number, floor: Math.min(1, number), checksum: hasher(body), body } });
    this.sent.set(connection, received);
    this.host().clientOpened(connection);
    const client = String(connection).padStart(32, 'b');
    post({ type: 'hello', protocolVersion: ownVersions.newest, protocolVersionOldest: 1, client, cluster: null });
    request(0, 0, new Uint8Array(0));
    this.run(20);
    const reply = received.splice(0).find((message) => message.type === 'reply')?.reply;
    assert(reply?.type === 'registered', 'the client has a session');
    let number = 0;
    return (commands) => request(reply.session, ++number, encodeCommands(commands));
  }

  /** Lets time pass and returns the replies since the last call. */
  replies(ms = 100): readonly Reply[] {
    this.run(ms);
    return this.received.splice(0).flatMap((message) => (message.type === 'reply' ? [message.reply] : []));
  }

  /** Every replica's status row, as a client of that version receives it. */
  rows(version = ownVersions.newest) {
    return this.statuses(version).map(({ row }) => row);
  }

  statuses(version = ownVersions.newest) {
    for (const replica of this.all.keys()) {
      this.connect(version, replica);
      this.post({ type: 'status' }, replica);
    }
    this.run(1);
    return this.received.splice(0).filter((message) => message.type === 'status');
  }

  private post(message: object, replica = this.primary, connection = 1): void {
    this.host(replica).receiveClient(connection, codec.encodeClientFrame([message as ClientMessage], 1));
  }

  after(ms: number, work: () => void): void {
    const atMs = this.nowMs + Math.ceil(ms);
    if (!this.due.get(atMs)?.push(work)) this.due.set(atMs, [work]);
  }

  private create(replica: number, options: HostsOptions): Host<KernelState> {
    const identity = { cluster: clusterId('c'.repeat(32)), replica: replicaId(replica), hasher, crc32 };
    const ports = this.ports(replica, options);
    if (this.disks[replica] === undefined) {
      const { checkpointInterval, geometry } = options;
      const superblock = encodeDurableState(initialDurableState(checkpointInterval));
      options.disk?.(ports.disk, replica);
      this.disks.push(ports.disk as SimDisk);
      formatLog({ ...identity, disk: ports.disk, superblock, ...(geometry && { geometry }) }, ignored);
    }
    this.run(1);
    return new Host({
      ...identity,
      ports,
      replicaCount: options.count ?? 3,
      codec: options.old?.includes(replica) ? createCodec({ hasher, versions: { oldest: 1, newest: 1 } }) : codec,
      stateMachine: options.stateMachine?.(replica) ?? createKernelStateMachine(),
      cacheBytes: options.cacheBytes,
      scrubPositions: options.scrubPositions,
      logHistory: options.logHistory?.(replica),
      seed: replica + 1,
      nonce: String(replica).repeat(32),
      members: () => [],
      describe: () => ({ endpoint: null, adminUrl: null, dataDir: '', pid: 1, version: '' }),
    });
  }

  private ports(replica: number, { old = [], absent = [], clockErrorMs, computedMs, heap }: HostsOptions): Ports {
    let lastSent = '';
    const timers = new Map<string, () => void>();
    const diskWork = (work: () => void): void =>
      this.after(this.msPerDiskCall, () =>
        this.hungDisk === replica ? this.after(100, () => diskWork(work)) : this.diskCallsLeft-- > 0 && work(),
      );
    return {
      ...(heap && { heap: heap(replica, (work) => this.after(20, work)) }),
      disk:
        this.disks[replica] ??
        createSimDisk({ schedule: (_, work) => diskWork(work), random: seedRandom(replica + 1) }),
      network: {
        versionTo: (to) => (old.includes(to) || old.includes(replica) ? 1 : ownVersions.newest),
        expectPause: () => void this.flushed.push(`${replica} pause`),
        flush: () => void this.flushed.push(`${replica} ${lastSent}`),
        send: (to, frame) => {
          if (isPresenceFrame(frame)) return this.after(1, () => this.all[to]?.receivePeer(replicaId(replica), frame));
          const message = codec.decodePeerMessage(frame);
          assert(message.ok, 'a peer frame can be decoded');
          lastSent = message.value.type;
          if (absent.includes(replica) || absent.includes(to) || this.drops(replica, to, message.value.type)) return;
          this.after(this.delayMs(message.value.type), () => this.all[to]?.receivePeer(replicaId(replica), frame));
        },
      },
      clients: {
        send: (connection, frame) => {
          const messages = codec.decodeServerFrame(frame);
          assert(messages.ok, 'a server frame can be decoded');
          (this.sent.get(connection) ?? this.received).push(...messages.value);
        },
        waitingBytes: (connection) => this.unreadBytes.get(connection) ?? 0,
        close: ignored,
      },
      clock: {
        read: () => ({
          monotonicUs:
            (this.nowMs + (computedMs?.(replica) ?? 0)) * 1000 +
            this.usPerRead * (this.disks[replica]?.completed.readNow ?? 0),
          realtimeUs: 1.7e15 + (this.nowMs + (clockErrorMs?.(replica) ?? 0)) * 1000,
        }),
      },
      timers: {
        set: (timer, delayMs) => {
          const fire = (): void => void (timers.get(timer) === fire && this.host(replica).timerFired(timer));
          timers.set(timer, fire);
          this.after(Math.max(1, delayMs), fire);
        },
        cancel: (timer) => void timers.delete(timer),
        defer: (work) => this.after(0, work),
      },
      metrics: { count: ignored, gauge: ignored },
      journal: { write: (level, _, { code }) => void (code && this.logged.push(`${replica} ${level} ${code}`)) },
      applied: { execute: ignored },
      fatal: (error) => {
        throw error;
      },
    };
  }
}
