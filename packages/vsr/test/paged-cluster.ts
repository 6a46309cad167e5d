import {
  type Checksum,
  decodeLinks,
  protocolVersion,
  replicaId,
  rootOfContent,
  SegmentUnavailable,
  sha256Hasher as hasher,
} from '@kimberlite/base';
import {
  type ClientReply,
  createReplica,
  type Effect,
  type Event,
  initialDurableState,
  type Message,
  type Replica,
  type StateMachine,
  step,
} from '../src/index.ts';
import { bytesOf, textOf } from './byte-machine.ts';
import { leafOf, pagedMachine, type PagedState } from './paged-machine.ts';
import { request } from './replica-alone.ts';
import { cluster } from './replica-of-three.ts';
import { TestDisk } from './test-disk.ts';

export const nameOf = (assignment: string): Checksum => hasher(leafOf(assignment));

interface Options {
  readonly count?: number;
  readonly interval?: number;
  readonly machine?: (id: number) => Partial<StateMachine<PagedState>>;
}

/** A replica whose disk frees each segment at the first moment that it may. */
export class PagedNode {
  replica: Replica<PagedState>;
  readonly id: number;
  readonly disk: TestDisk;
  readonly segments = new Map<Checksum, Uint8Array>();
  readonly fetched: Checksum[] = [];
  readonly announced: Checksum[] = [];
  readonly marks: string[] = [];
  /** The state machine's effects, except those of a replay. */
  readonly effects: unknown[] = [];
  reads = 0;
  usPerRead = 0;
  /** The effects that the disk does not start for now. */
  stalls: Effect['type'] | null = null;
  private readonly world: PagedCluster;
  private readonly machine: StateMachine<PagedState>;
  private readonly timers = new Map<string, Effect>();
  private held: readonly Checksum[] = [];

  constructor(world: PagedCluster, id: number, { interval, machine }: Options) {
    this.world = world;
    this.id = id;
    this.machine = { ...pagedMachine, ...machine?.(id) };
    this.disk = new TestDisk({
      ...initialDurableState(interval),
      foundedIn: protocolVersion,
      versionInForce: protocolVersion,
    });
    this.replica = this.restart();
  }

  restart(): Replica<PagedState> {
    const source = {
      read: (name: Checksum) => this.read(name),
      readAhead: (name: Checksum) => this.announced.push(name),
    };
    this.held = [];
    this.replica = createReplica({
      cluster,
      replica: replicaId(this.id),
      replicaCount: this.world.count,
      hasher,
      seed: this.id + 1,
      nonce: `${this.id}.${this.world.nowMs}`,
      stateMachine: this.machine,
      segments: {
        create: () => this.machine.segmented({ source, hasher, cacheBytes: 0 }),
        readUs: () => this.reads * this.usPerRead,
        isSlow: () => this.usPerRead > 0,
      },
      durable: this.disk.superblock,
      recovered: this.disk.recover(),
      mark: (name) => this.marks.push(name),
    });
    this.post({ type: 'start' });
    return this.replica;
  }

  lose(assignment: string): void {
    if (!this.segments.delete(nameOf(assignment))) throw new Error(`${assignment} is not stored`);
  }

  has(assignment: string): boolean {
    return this.segments.has(nameOf(assignment));
  }

  post(event: Event): void {
    const monotonicUs = this.world.nowMs * 1000;
    for (const effect of step(this.replica, event, { monotonicUs, realtimeUs: 1.7e15 + monotonicUs })) {
      if (effect.type === 'set-timer' || effect.type === 'cancel-timer') this.timers.set(effect.timer, effect);
      this.schedule(effect, effect.type === 'set-timer' ? Math.max(1, effect.delayMs) : 1);
    }
  }

  private schedule(effect: Effect, delayMs: number): void {
    const { replica } = this;
    this.world.after(delayMs, () => {
      if (replica !== this.replica) return;
      if (effect.type === this.stalls) this.schedule(effect, 10);
      else this.execute(effect);
    });
  }

  private read(name: Checksum): Uint8Array {
    const bytes = this.segments.get(name);
    this.reads += 1;
    if (bytes === undefined) throw new SegmentUnavailable(name, 'lost');
    return bytes;
  }

  private namesUnder(root: Checksum): readonly Checksum[] {
    return [root, ...(decodeLinks(this.segments.get(root) ?? new Uint8Array(0))?.leaves ?? [])];
  }

  private reclaim(): void {
    const files = [...this.disk.checkpoints.stored.values()].flatMap(({ parts }) => rootOfContent(parts[0]) ?? []);
    const roots = [...this.held, ...files];
    if (!roots.every((root) => this.segments.has(root))) return;
    const live = new Set(roots.flatMap((root) => this.namesUnder(root)));
    for (const name of this.segments.keys()) if (!live.has(name)) this.segments.delete(name);
  }

  private write({ header, content, segments }: Extract<Effect, { type: 'write-checkpoint' }>): Event {
    try {
      for (const segment of segments ?? []) if (segment !== null) this.segments.set(segment.name, segment.bytes);
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      return { type: 'checkpoint-written', op: header.op, ref: null };
    }
    return { type: 'checkpoint-written', op: header.op, ref: this.disk.checkpoints.write(header, content) };
  }

  private execute(e: Effect): void {
    const { disk, world, segments } = this;
    switch (e.type) {
      case 'send-message':
        return world.deliver(e.to, e.message);
      case 'broadcast':
        for (const to of e.to) world.deliver(to, e.message);
        return;
      case 'set-timer':
        if (this.timers.get(e.timer) === e) this.post({ type: 'timer', timer: e.timer });
        return;
      case 'notify-client':
        return void world.replies.push(e.reply);
      case 'apply-effects':
        return void this.effects.push(...(e.replay ? [] : e.effects));
      case 'write-to-log':
        disk.finish({ kind: 'log', prepare: e.prepare });
        return this.post({ type: 'log-written', op: e.prepare.header.op, id: e.prepare.header.id });
      case 'read-from-log':
        return this.post({ ...e, type: 'prepare-read', prepare: disk.read(e.op, e.id) });
      case 'flush-to-disk':
        disk.superblock = e.state;
        return this.post({ type: 'superblock-written', sequence: e.sequence });
      case 'trim-log':
        disk.trim(e.op);
        disk.checkpoints.trim(e.keep);
        return this.reclaim();
      case 'write-checkpoint':
        return this.post(this.write(e));
      case 'read-checkpoint-part':
        return this.post({ ...e, type: 'checkpoint-part-read', bytes: disk.checkpoints.read(e.ref, e.part) });
      case 'receive-checkpoint': {
        const missing = disk.checkpoints.receive(e.ref, e.manifest);
        return this.post({ type: 'checkpoint-receiving', checksum: e.ref.checksum, missing });
      }
      case 'store-checkpoint-part': {
        const stored = disk.checkpoints.store(e.ref, e.part, e.bytes);
        return this.post({ type: 'checkpoint-part-stored', checksum: e.ref.checksum, part: e.part, stored });
      }
      case 'hold-segments':
        this.held = e.roots;
        return this.reclaim();
      case 'list-missing-segments': {
        const missing = this.namesUnder(e.root).filter((name) => !segments.has(name));
        return this.post({ type: 'missing-segments-listed', walk: e.walk, missing: missing.slice(0, e.countMax) });
      }
      case 'store-segments': {
        const names = e.segments.map(({ name }) => name);
        for (const { name, bytes } of e.segments) segments.set(name, bytes);
        this.fetched.push(...names);
        return this.post({ type: 'segments-stored', names, stored: true });
      }
      case 'send-segments':
        return world.deliver(e.to, {
          type: 'segments',
          from: replicaId(this.id),
          segments: e.names.flatMap((name) => segments.get(name) ?? []),
          lacking: e.names.filter((name) => !segments.has(name)),
        });
    }
  }
}

/** Replicas of `pagedMachine` in virtual time, with one client. */
export class PagedCluster {
  readonly count: number;
  readonly nodes: readonly PagedNode[];
  readonly replies: ClientReply[] = [];
  drops: (message: Message, to: number) => boolean = () => false;
  nowMs = 1_000;
  private readonly due = new Map<number, (() => void)[]>();
  private readonly session: number;
  private number = 0;
  private queries = 0;

  constructor(options: Options = {}) {
    this.count = options.count ?? 3;
    this.nodes = Array.from({ length: this.count }, (_, id) => new PagedNode(this, id, options));
    this.run(1_000);
    this.primary.post({ type: 'client-requests', requests: [request('a', 0, 0)] });
    this.run(10);
    this.session = this.replies.splice(0)[0].session;
  }

  get primary(): PagedNode {
    const primary = this.nodes.find(({ replica }) => replica.intake.serving);
    if (primary === undefined) throw new Error('no replica is serving');
    return primary;
  }

  get backup(): PagedNode {
    return this.nodes[(this.primary.id + 2) % this.count];
  }

  after(ms: number, work: () => void): void {
    if (!this.due.get(this.nowMs + ms)?.push(work)) this.due.set(this.nowMs + ms, [work]);
  }

  deliver(to: number, message: Message): void {
    if (!this.drops(message, to)) this.nodes[to]?.post({ type: 'message', message });
  }

  isolate(node: PagedNode | null): void {
    this.drops = ({ from }, to) => from === node?.id || to === node?.id;
  }

  /** Lets time pass, and returns the outcomes, answers and refusals of that time. */
  run(ms: number): readonly string[] {
    const start = this.replies.length;
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs++)
      for (const work of this.due.get(this.nowMs) ?? []) work();
    return this.replies
      .slice(start)
      .map((reply) => ('body' in reply ? textOf(reply.body) : 'refusal' in reply ? reply.refusal.reason : reply.type));
  }

  /** Sends the bodies as the requests of one op. */
  send(...bodies: readonly string[]): readonly string[] {
    const floor = this.number + 1;
    const requests = bodies
      .map(bytesOf)
      .map((body) => ({ ...request('a', this.session, ++this.number, floor), checksum: hasher(body), body }));
    this.primary.post({ type: 'client-requests', requests });
    return this.run(100);
  }

  query(key: string, node = this.primary): readonly string[] {
    const { client, session } = request('a', this.session, 0);
    const query = { client, session, query: ++this.queries, after: 0, level: { type: 'local' }, body: bytesOf(key) };
    node.post({ type: 'client-queries', queries: [query] });
    return this.run(50);
  }
}
