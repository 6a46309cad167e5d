import {
  assert,
  type ClientId,
  type ClusterId,
  type Hasher,
  protocolVersion,
  protocolVersionOldest,
  type RandomState,
  type RequestNumber,
  randomInt,
  randomPick,
  type SessionNumber,
} from '@kimberlite/base';
import type { CommandInput, Query } from '@kimberlite/kernel';
import type { ClientReply, ReadLevel } from '@kimberlite/vsr';
import {
  type ClientMessage,
  type Codec,
  decodeOutcomes,
  decodeQueryAnswer,
  encodeCommands,
  encodeQuery,
  encodeQueryCall,
  type QueryCall,
  type ServerMessage,
} from '@kimberlite/wire';
import type { ClientLinks } from './client-links.ts';
import type { ClusterClient, CommandEnd, QueryEnd } from './cluster-client.ts';
import { randomHex128 } from '../random.ts';
import type { Scheduled, Scheduler } from '../environment/scheduler.ts';

type RequestEnd =
  | { readonly type: 'outcome'; readonly op: number; readonly body: Uint8Array }
  | { readonly type: 'not-applied' | 'unknown' };

type AnswerEnd =
  { readonly type: 'answer'; readonly op: number; readonly body: Uint8Array } | { readonly type: 'failed' };

interface PendingRequest {
  readonly number: number;
  readonly body: Uint8Array;
  readonly done: (end: RequestEnd) => void;
  /** How many transmissions of the request have not been refused. If there are any, the request may be in a log. */
  unanswered: number;
  readonly deadlineUs: number;
}

interface PendingQuery {
  readonly query: number;
  readonly after: number;
  readonly level: ReadLevel;
  readonly body: Uint8Array;
  readonly done: (end: AnswerEnd) => void;
  readonly deadlineUs: number;
}

export interface PlainClientOptions {
  readonly scheduler: Scheduler;
  readonly links: ClientLinks;
  readonly codec: Codec;
  readonly hasher: Hasher;
  readonly cluster: ClusterId;
  readonly nodes: number;
  /** The current number of machines. @default nodes */
  readonly machines?: () => number;
  /** The client's number. It names its connections and its random stream. */
  readonly index: number;
  readonly giveUpUs: number;
}

const retryUsMin = 20_000;

/**
 * A minimal client: one connection, one session, and one number per request until it is answered. It is deliberately
 * independent of the SDK, so that an SDK bug cannot hide a cluster bug.
 */
export class PlainClient implements ClusterClient {
  private readonly options: PlainClientOptions;
  private readonly random: RandomState;
  private client: ClientId;
  private session = 0;
  private nextNumber = 1;
  private nextQuery = 1;
  private node: number;
  private connection: number | null = null;
  private ready = false;
  /** The protocol version negotiated with the current node. */
  private version: number = protocolVersion;
  private readonly requests = new Map<number, PendingRequest>();
  private readonly queries = new Map<number, PendingQuery>();
  private ticking: Scheduled | null = null;
  private lastProgressUs = 0;
  /** Nodes tried without success since the last progress. Every other node is tried before these are retried. */
  private readonly unresponsive = new Set<number>();
  private stopped = false;
  private retrying = false;
  /** The client resends after this long without an answer, and changes node after three times as long. */
  private readonly resendUs: number;

  constructor(options: PlainClientOptions) {
    this.options = options;
    this.random = options.scheduler.random(`client ${options.index}`);
    this.client = randomHex128(this.random) as ClientId;
    this.node = randomInt(this.random, 0, options.nodes - 1);
    this.resendUs = randomPick(this.random, [60_000, 150_000, 400_000]);
  }

  start(): void {
    this.dial();
    this.tick();
  }

  private get nodes(): number {
    return this.options.machines?.() ?? this.options.nodes;
  }

  get inFlight(): number {
    return this.requests.size + this.queries.size;
  }

  submit(command: CommandInput, done: (end: CommandEnd) => void): void {
    const pending: PendingRequest = {
      number: this.nextNumber++,
      body: encodeCommands([command]),
      done: (end) => done(end.type === 'outcome' ? readOutcome(end.op, end.body) : end),
      unanswered: 0,
      deadlineUs: this.options.scheduler.nowUs + this.options.giveUpUs,
    };
    this.requests.set(pending.number, pending);
    if (this.session > 0) this.transmit(pending);
  }

  ask(query: Query | QueryCall, done: (end: QueryEnd) => void): void {
    const pending: PendingQuery = {
      query: this.nextQuery++,
      after: this.nextNumber - 1,
      level: { type: 'linearizable' },
      body: 'table' in query ? encodeQuery(query) : encodeQueryCall(query),
      done: (end) => done(end.type === 'answer' ? readAnswer(query, end.op, end.body) : end),
      deadlineUs: this.options.scheduler.nowUs + this.options.giveUpUs,
    };
    this.queries.set(pending.query, pending);
    if (this.session > 0) this.transmitQuery(pending);
  }

  crash(): void {
    this.hangUp();
    this.forgetSession();
  }

  private forgetSession(): void {
    const requests = [...this.requests.values()];
    const queries = [...this.queries.values()];
    this.requests.clear();
    this.queries.clear();
    this.client = randomHex128(this.random) as ClientId;
    this.session = 0;
    this.nextNumber = 1;
    for (const pending of requests) pending.done({ type: 'unknown' });
    for (const pending of queries) pending.done({ type: 'failed' });
  }

  restart(): void {
    if (this.connection === null && !this.stopped) this.dial();
  }

  private dial(): void {
    const { links, index } = this.options;
    this.ready = false;
    this.lastProgressUs = this.options.scheduler.nowUs;
    const id: number = links.dial(index, this.node, {
      opened: () => {
        if (this.connection !== id) return;
        const { client } = this;
        this.send([{ type: 'hello', protocolVersion, protocolVersionOldest, client, cluster: this.options.cluster }]);
      },
      received: (frame) => {
        if (this.connection === id) this.receive(frame);
      },
      closed: () => {
        if (this.connection !== id) return;
        this.connection = null;
        this.ready = false;
        this.node = randomInt(this.random, 0, this.nodes - 1);
        this.options.scheduler.after(randomInt(this.random, 5_000, 50_000), () => this.restart());
      },
    });
    this.connection = id;
  }

  private hangUp(): void {
    if (this.connection !== null) this.options.links.closeFromClient(this.connection);
    this.connection = null;
    this.ready = false;
  }

  private moveTo(node: number): void {
    if (this.node === node && this.connection !== null) return;
    this.hangUp();
    this.node = node;
    this.dial();
  }

  private send(messages: readonly ClientMessage[]): void {
    if (this.connection === null) return;
    this.options.links.sendToNode(this.connection, this.options.codec.encodeClientFrame(messages, this.version));
  }

  private receive(frame: Uint8Array): void {
    const messages = this.options.codec.decodeServerFrame(frame);
    assert(messages.ok, 'a node sends frames its own codec reads');
    for (const message of messages.value) this.onMessage(message);
  }

  private onMessage(message: ServerMessage): void {
    switch (message.type) {
      case 'welcome':
        this.version = message.protocolVersion;
        if (message.primary !== message.replica && randomInt(this.random, 0, 3) > 0) {
          this.unresponsive.add(this.node);
          this.moveTo(message.primary);
        } else this.onReady();
        return;
      case 'view':
        this.moveTo(message.primary);
        return;
      case 'reply':
        // A refusal is not progress: an isolated primary keeps refusing while the cluster continues without it.
        if (!('refusal' in message.reply)) {
          this.lastProgressUs = this.options.scheduler.nowUs;
          this.unresponsive.clear();
        }
        this.onReply(message.reply);
        return;
      case 'error':
        this.hangUp();
        this.options.scheduler.after(retryUsMin, () => this.restart());
        return;
      case 'status':
      case 'notice':
        return;
    }
  }

  private onReady(): void {
    this.ready = true;
    this.resendAll();
  }

  private resendAll(): void {
    if (!this.ready) return;
    if (this.session === 0) {
      const zero = 0 as RequestNumber;
      const body = new Uint8Array(0);
      const checksum = this.options.hasher(body);
      const request = { session: 0 as SessionNumber, number: zero, floor: zero, checksum, body };
      this.send([{ type: 'request', request }]);
      return;
    }
    for (const pending of this.requests.values()) this.transmit(pending);
    for (const pending of this.queries.values()) this.transmitQuery(pending);
  }

  private transmit(pending: PendingRequest): void {
    if (!this.ready) return;
    pending.unanswered += 1;
    const floor = Math.min(...this.requests.keys());
    const request = {
      session: this.session as SessionNumber,
      number: pending.number as RequestNumber,
      floor: floor as RequestNumber,
      checksum: this.options.hasher(pending.body),
      body: pending.body,
    };
    this.send([{ type: 'request', request }]);
  }

  private transmitQuery(pending: PendingQuery): void {
    if (!this.ready) return;
    const { query, level, body } = pending;
    const after = pending.after as RequestNumber;
    const session = this.session as SessionNumber;
    this.send([{ type: 'query', query: { session, query, after, level, body } }]);
  }

  private onReply(reply: ClientReply): void {
    switch (reply.type) {
      case 'registered':
        if (this.session === 0) {
          this.session = reply.session;
          this.resendAll();
        }
        return;
      case 'outcome': {
        if (reply.session !== this.session) return;
        const pending = this.requests.get(reply.number);
        this.requests.delete(reply.number);
        pending?.done({ type: 'outcome', op: reply.op, body: reply.body });
        return;
      }
      case 'refused':
        this.onRefused(reply);
        return;
      case 'evicted':
        if (reply.session === this.session) {
          this.forgetSession();
          this.hangUp();
          this.dial();
        }
        return;
      case 'mismatch':
        assert(false, 'a request number is never used for two requests');
        return;
      case 'answer': {
        const pending = this.queries.get(reply.query);
        this.queries.delete(reply.query);
        pending?.done({ type: 'answer', op: reply.op, body: reply.body });
        return;
      }
      case 'query-refused':
        if (this.queries.has(reply.query)) this.retryLater(reply.refusal.primary, reply.refusal.retryAfterMs);
        return;
    }
  }

  private onRefused(reply: Extract<ClientReply, { readonly type: 'refused' }>): void {
    const pending = reply.session === this.session ? this.requests.get(reply.number) : undefined;
    if (pending !== undefined) pending.unanswered = Math.max(0, pending.unanswered - 1);
    if (reply.refusal.reason === 'invalid') assert(false, `the workload is valid: ${reply.refusal.message ?? ''}`);
    this.retryLater(reply.refusal.primary, reply.refusal.retryAfterMs);
  }

  private retryLater(primary: number, afterMs: number): void {
    const { scheduler } = this.options;
    const { connection } = this;
    // Schedule only one retry. Resending everything after each refusal would multiply the traffic without bound.
    if (this.retrying) return;
    this.retrying = true;
    scheduler.after(Math.max(retryUsMin, afterMs * 1000) + randomInt(this.random, 0, 10_000), () => {
      this.retrying = false;
      if (this.connection !== connection || connection === null) return;
      if (primary !== this.node && primary < this.nodes) this.moveTo(primary);
      else this.resendAll();
    });
  }

  /** Resends unanswered calls, leaves a silent node, and fails calls that are past their deadline. */
  private tick(): void {
    this.ticking = this.options.scheduler.after(this.resendUs + randomInt(this.random, 0, 50_000), () => this.tick());
    const { nowUs } = this.options.scheduler;
    for (const [query, pending] of this.queries) {
      if (pending.deadlineUs > nowUs) continue;
      this.queries.delete(query);
      pending.done({ type: 'failed' });
    }
    this.giveUpOldest(nowUs);
    const waits = this.session === 0 || this.inFlight > 0;
    if (!waits || this.connection === null) return;
    if (nowUs - this.lastProgressUs > 3 * this.resendUs) this.tryAnotherNode();
    else this.resendAll();
  }

  /** Connects to another node. With a single node it reconnects, because the connection may be dead. */
  private tryAnotherNode(): void {
    const { nodes, unresponsive } = this;
    this.hangUp();
    unresponsive.add(this.node);
    if (unresponsive.size >= nodes) unresponsive.clear();
    let next = (this.node + 1 + randomInt(this.random, 0, Math.max(0, nodes - 2))) % nodes;
    while (unresponsive.has(next)) next = (next + 1) % nodes;
    this.moveTo(next);
  }

  /**
   * Fails expired requests. A number may be reused only if no transmission of it can be in a log. So requests that were
   * always refused end as `not-applied`, highest number first, and any other expired request ends the session.
   */
  private giveUpOldest(nowUs: number): void {
    for (const pending of [...this.requests.values()].reverse()) {
      if (pending.deadlineUs > nowUs || pending.unanswered > 0 || pending.number !== this.nextNumber - 1) break;
      this.requests.delete(pending.number);
      this.nextNumber -= 1;
      pending.done({ type: 'not-applied' });
    }
    if ([...this.requests.values()].some((pending) => pending.deadlineUs <= nowUs)) {
      const silentSinceUs = this.lastProgressUs;
      this.forgetSession();
      this.hangUp();
      this.dial();
      // Reconnecting is not progress. Otherwise a client with a short deadline would never leave an unresponsive node.
      this.lastProgressUs = silentSinceUs;
    }
  }

  stop(): void {
    assert(this.inFlight === 0, 'a client that stops has nothing in flight');
    this.stopped = true;
    if (this.ticking !== null) this.options.scheduler.cancel(this.ticking);
    this.hangUp();
  }
}

function readOutcome(op: number, body: Uint8Array): CommandEnd {
  const outcomes = decodeOutcomes(body);
  assert(outcomes.ok && outcomes.value.length === 1, 'one command has one outcome');
  const [outcome] = outcomes.value;
  assert(outcome !== undefined, 'the outcome is there');
  return { type: 'outcome', op, outcome };
}

function readAnswer(query: Query | QueryCall, op: number, body: Uint8Array): QueryEnd {
  const answer = decodeQueryAnswer(body);
  // Only two kinds of query may fail: a function can be terminated, and a read of the past can lack its history.
  const mayFail = !('table' in query) || query.at !== undefined;
  if (mayFail && answer.ok && !answer.value.ok) return { type: 'failed', error: answer.value.error };
  assert(answer.ok && answer.value.ok, 'the queries of the workload are answered');
  return { type: 'answer', op, answer: answer.value.value };
}
