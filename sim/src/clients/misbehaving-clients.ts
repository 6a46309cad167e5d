import {
  type Checksum,
  type ClientId,
  protocolVersionOldest,
  type RandomState,
  type RequestNumber,
  type SessionNumber,
  sessionWindowMax,
} from '@kimberlite/base';
import type { ClientReply } from '@kimberlite/vsr';
import { type ClientMessage, encodeCommands } from '@kimberlite/wire';
import type { Cluster } from '../environment/cluster.ts';
import { randomHex128 } from '../random.ts';
import { simTenant } from '../workloads/workload.ts';

// Clients that violate the session protocol or overload a node. Their commands touch rows outside the workload, so only
// their effect on other clients matters.

export interface RudeSetup {
  readonly cluster: Cluster;
  readonly replica: number;
  /** Called once the misbehaviour has had its intended effect. */
  readonly struck: () => void;
}

/**
 * The client number of misbehaving clients. It differs from those of the workload's clients, whose connections faults
 * cut or stall.
 */
export const rudeClientNumber = 1000;
const noRow = 1_000_000_000;
/** A session number that no op of a run has. */
const futureSession = 1_000_000_000;

interface Request {
  readonly session: number;
  readonly number: number;
  readonly floor?: number;
  readonly body?: Uint8Array;
}

/** Deletes a row that does not exist, so it is rejected and changes nothing. */
const harmless = (row: number): Uint8Array =>
  encodeCommands([{ type: 'Delete', tenantId: simTenant, table: 'rows', key: { id: noRow + row } }]);

/**
 * A single connection that sends hello, registers, and then sends arbitrary messages in the oldest protocol version.
 */
class RawClient {
  session = 0;
  private readonly cluster: Cluster;
  private readonly connection: number;
  private readonly onReply: (reply: ClientReply) => void;

  constructor(setup: RudeSetup, random: RandomState, onReply: (reply: ClientReply, client: RawClient) => void) {
    const { cluster, replica } = setup;
    this.cluster = cluster;
    this.onReply = (reply) => onReply(reply, this);
    const client = randomHex128(random) as ClientId;
    this.connection = cluster.links.dial(rudeClientNumber, replica, {
      opened: () => this.send([{ type: 'hello', protocolVersion: protocolVersionOldest, client, cluster: null }]),
      received: (frame) => this.receive(frame),
      closed: () => {},
    });
  }

  private receive(frame: Uint8Array): void {
    const messages = this.cluster.codec.decodeServerFrame(frame);
    if (!messages.ok) return;
    for (const message of messages.value) {
      if (message.type === 'welcome') this.send([this.request({ session: 0, number: 0 })]);
      if (message.type !== 'reply') continue;
      if (message.reply.type === 'registered') this.session = message.reply.session;
      this.onReply(message.reply);
    }
  }

  request({ session, number, floor = Math.min(1, number), body = new Uint8Array(0) }: Request): ClientMessage {
    const checksum: Checksum = this.cluster.hasher(body);
    const request = {
      session: session as SessionNumber,
      number: number as RequestNumber,
      floor: floor as RequestNumber,
      checksum,
      body,
    };
    return { type: 'request', request };
  }

  send(messages: readonly ClientMessage[]): void {
    this.cluster.links.sendToNode(
      this.connection,
      this.cluster.codec.encodeClientFrame(messages, protocolVersionOldest),
    );
  }

  hangUp(): void {
    this.cluster.links.closeFromClient(this.connection);
  }
}

/** How long a misbehaving client stays connected, whatever the replies. */
const staysUs = 1_000_000;

/** Sends the invalid requests that the session rules cover and that a correct client never sends. */
export function rudeClient(setup: RudeSetup): void {
  const { cluster, struck } = setup;
  const random = cluster.scheduler.random(`rude client at ${cluster.scheduler.nowUs}`);
  let begun = false;
  let answered = false;
  const client = new RawClient(setup, random, (reply, { session }) => {
    if (reply.type === 'registered' && !begun) {
      begun = true;
      client.send(wrongRequests(client, session));
    }
    if (reply.type !== 'outcome' || reply.number !== 1 || answered) return;
    answered = true;
    struck();
    client.send(lateRequests(client, session));
  });
  cluster.scheduler.after(staysUs, () => client.hangUp());
}

/** A second registration, a duplicate, a gap, a number beyond the window, and a session that does not exist yet. */
const wrongRequests = (client: RawClient, session: number): readonly ClientMessage[] => [
  client.request({ session: 0, number: 0 }),
  client.request({ session, number: 1, body: harmless(1) }),
  client.request({ session, number: 1, body: harmless(1) }),
  client.request({ session, number: 3, body: harmless(3) }),
  client.request({ session, number: 1 + sessionWindowMax, body: harmless(1) }),
  client.request({ session: futureSession, number: 1, body: harmless(1) }),
];

/** An answered request, its number with another body, a number below the floor, and another client's session. */
const lateRequests = (client: RawClient, session: number): readonly ClientMessage[] => [
  client.request({ session, number: 1, body: harmless(1) }),
  client.request({ session, number: 1, body: harmless(2) }),
  client.request({ session, number: 2, floor: 2, body: harmless(2) }),
  client.request({ session, number: 1, floor: 2, body: harmless(1) }),
  client.request({ session: 1, number: 1, body: harmless(1) }),
];

/** Requests sent one at a time to fill the pipeline, before the flood fills the queue. */
const pipelineFillers = 12;
const fillerIntervalUs = 1_000;

/** Sends more requests than the primary's queue holds. Refused requests are not retried. */
export function flood(setup: RudeSetup, what: { readonly sessions: number; readonly leadUs: number }): void {
  const { cluster, struck } = setup;
  const { scheduler } = cluster;
  const random = scheduler.random(`flood at ${scheduler.nowUs}`);
  let refused = false;
  const clients = Array.from(
    { length: what.sessions },
    () =>
      new RawClient(setup, random, (reply) => {
        if (reply.type !== 'refused' || reply.refusal.reason !== 'overloaded' || refused) return;
        refused = true;
        struck();
      }),
  );
  const [first, ...others] = clients;
  const body = harmless(0);
  const window = (client: RawClient, from: number): void => {
    const { session } = client;
    const numbers = Array.from({ length: sessionWindowMax - from + 1 }, (_, i) => from + i);
    if (session > 0) client.send(numbers.map((number) => client.request({ session, number, body })));
  };
  scheduler.after(what.leadUs, () => {
    for (let filler = 1; filler <= pipelineFillers; filler++) {
      scheduler.after(filler * fillerIntervalUs, () => {
        if (first === undefined || first.session === 0) return;
        first.send([first.request({ session: first.session, number: filler, body })]);
      });
    }
    scheduler.after((pipelineFillers + 1) * fillerIntervalUs, () => {
      if (first !== undefined) window(first, pipelineFillers + 1);
      for (const client of others) window(client, 1);
    });
  });
  scheduler.after(what.leadUs + staysUs, () => {
    for (const client of clients) client.hangUp();
  });
}

/** Registers sessions until the session table must evict others. */
export function floodSessions(setup: RudeSetup, sessions: number): void {
  const { scheduler } = setup.cluster;
  const random = scheduler.random(`flood of sessions at ${scheduler.nowUs}`);
  let struck = false;
  for (let i = 0; i < sessions; i++) {
    const client: RawClient = new RawClient(setup, random, (reply) => {
      if (reply.type !== 'registered') return;
      client.hangUp();
      if (struck || !setup.cluster.marks.has('evicted-to-make-room')) return;
      struck = true;
      setup.struck();
    });
  }
}
