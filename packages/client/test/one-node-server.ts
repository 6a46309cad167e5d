import { setTimeout as after } from 'node:timers/promises';
import { createKernelStateMachine } from '@kimberlite/adapter';
import {
  type ClientId,
  type ClusterId,
  type Op,
  protocolVersion,
  type ReplicaId,
  type SessionNumber,
  sha256Hasher,
  type Timestamp,
  type View,
} from '@kimberlite/base';
import { type ClientMessage, createCodec, type MemberAddress, type ServerMessage } from '@kimberlite/wire';
import { mutation, z } from '@kimberlite/functions';
import { FunctionRunner, vmSandbox, withFunctions } from '@kimberlite/functions/runtime';
import { isCompact, joinCommands } from '@kimberlite/wire/client';
import { type WebSocket, WebSocketServer } from 'ws';

const codec = createCodec();
const runner = new FunctionRunner({ sandbox: vmSandbox(), hasher: sha256Hasher });
runner.load({ admit: mutation(z.object({ name: z.string() }), (_, { name }) => name) });
const emptyBody = joinCommands([]);
const machine = withFunctions(createKernelStateMachine(), runner);
/** The client id of the commands that a cluster issues itself. */
const systemClient = '0'.repeat(32) as ClientId;

/**
 * A server for testing the SDK: the client protocol over real sockets, with the real kernel and no replication.
 * Sessions outlive connections, as in a cluster.
 */
export class OneNodeServer {
  cluster = 'c'.repeat(32) as ClusterId;
  replica = 0 as ReplicaId;
  state = machine.initial();
  op = 0;
  /** If set, frames are read and ignored. */
  mute = false;
  /** If set, calls are executed but not answered. */
  losesAnswers = false;
  /** The protocol version that it negotiates and reports to be in force. */
  version = 1;
  /**
   * If set, every request with commands is refused as invalid, as a released node refuses a member that it does not
   * know.
   */
  refusesRequests = false;
  requests = 0;
  /** Requests and queries that arrived in compact form. */
  compactCalls = 0;
  connections = 0;
  /** Another member, which its status lists. */
  other: MemberAddress = { replica: 1 as ReplicaId, endpoint: 'ws://127.0.0.1:1', adminUrl: null };
  /** The positions after which watches started. */
  readonly watchedFrom: number[] = [];
  private readonly sessions = new Map<string, { session: number; replies: Map<number, ServerMessage> }>();
  private readonly server: WebSocketServer;
  readonly port: number;

  private constructor(server: WebSocketServer, port: number) {
    this.server = server;
    this.port = port;
    server.on('connection', (socket) => this.serve(socket));
  }

  static async start(port: number): Promise<OneNodeServer> {
    const server = new WebSocketServer({ host: '127.0.0.1', port, perMessageDeflate: false });
    await new Promise((resolve) => server.once('listening', resolve));
    return new OneNodeServer(server, port);
  }

  get endpoint(): string {
    return `ws://127.0.0.1:${this.port}`;
  }

  /** Cuts every connection. */
  cut(): void {
    for (const socket of this.server.clients) socket.terminate();
  }

  deliver(message: ServerMessage): void {
    for (const socket of this.server.clients) socket.send(codec.encodeServerFrame([message]));
  }

  async stop(): Promise<void> {
    this.cut();
    await new Promise((resolve) => this.server.close(resolve));
    await after(0);
  }

  private serve(socket: WebSocket): void {
    this.connections++;
    let client = '' as ClientId;
    socket.on('message', (data) => {
      const messages = codec.decodeClientFrame(data as Buffer);
      if (!messages.ok || this.mute) return;
      const replies: ServerMessage[] = [];
      for (const message of messages.value) {
        if (message.type === 'hello') client = message.client;
        const reply = this.answer(client, message);
        if (reply !== null) replies.push(reply);
      }
      if (this.losesAnswers) return;
      for (const frame of codec.encodeServerFrames(replies)) socket.send(frame);
    });
  }

  private answer(client: ClientId, message: ClientMessage): ServerMessage | null {
    const { replica, cluster } = this;
    const members = [{ replica, endpoint: this.endpoint, adminUrl: null }];
    if (message.type === 'hello') {
      return {
        type: 'welcome',
        protocolVersion: this.version,
        cluster,
        replica,
        view: 0 as View,
        primary: replica,
        members,
      };
    }
    if (message.type === 'status') return this.status(cluster, replica, members);
    if (message.type === 'watch') this.watchedFrom.push(message.after);
    const op = this.op as Op;
    if (message.type === 'query') {
      if (isCompact(message.query.body)) this.compactCalls++;
      const body = machine.query(this.state, message.query.body);
      const { query } = message.query;
      return {
        type: 'reply',
        reply: { type: 'answer', query, op, timestamp: this.op as Timestamp, body, staleForUs: 0 },
      };
    }
    return message.type === 'request' ? this.onRequest(client, message.request) : null;
  }

  private onRequest(client: ClientId, request: Extract<ClientMessage, { type: 'request' }>['request']): ServerMessage {
    const { number, body } = request;
    if (number === 0) {
      const known = this.sessions.get(client) ?? { session: ++this.op, replies: new Map() };
      this.sessions.set(client, known);
      return { type: 'reply', reply: { type: 'registered', session: known.session as SessionNumber } };
    }
    this.requests++;
    if (this.refusesRequests && body.length > emptyBody.length) {
      const refusal = {
        reason: 'invalid',
        retryAfterMs: 0,
        view: 0 as View,
        primary: this.replica,
        message: 'InvalidCommand: is not known here',
      } as const;
      return { type: 'reply', reply: { type: 'refused', session: request.session, number, refusal } };
    }
    if (isCompact(body)) this.compactCalls++;
    const entry = this.sessions.get(client);
    const before = entry?.replies.get(number);
    if (before !== undefined) return before;
    const { session } = request;
    const op = ++this.op as Op;
    const timestamp = (op * 1000) as Timestamp;
    const { state, reply } = machine.apply(this.state, {
      op,
      timestamp,
      client,
      session,
      checksum: request.checksum,
      body: machine.weigh?.(this.state, request).needsExpansion
        ? (machine.expand?.(this.state, {
            op,
            timestamp,
            version: protocolVersion,
            requests: [{ ...request, client }],
          })[0] ?? body)
        : body,
      version: protocolVersion,
    });
    this.state = state;
    this.finishWork();
    const message = { type: 'reply', reply: { type: 'outcome', session, number, op, timestamp, body: reply } } as const;
    entry?.replies.set(number, message);
    return message;
  }

  /** Runs the background work, such as index builds, to its end. */
  private finishWork(): void {
    for (;;) {
      const body = machine.unfinished?.(this.state) ?? null;
      if (body === null) return;
      const op = ++this.op as Op;
      const parts = { op, timestamp: (op * 1000) as Timestamp, session: 0 as SessionNumber };
      this.state = machine.apply(this.state, {
        ...parts,
        client: systemClient,
        checksum: sha256Hasher(body),
        body,
      }).state;
    }
  }

  private status(
    cluster: ClusterId,
    replica: ReplicaId,
    members: Extract<ServerMessage, { type: 'welcome' }>['members'],
  ): ServerMessage {
    const row = {
      cluster,
      replica,
      endpoint: this.endpoint,
      adminUrl: null,
      dataDir: '',
      pid: 1,
      reachable: true,
      role: 'primary',
      status: 'normal',
      view: 0,
      primary: replica,
      epoch: 0,
      voters: [0, 1, 2],
      standbys: [],
      op: this.op,
      commit: this.op,
      checkpoint: 0,
      position: 0,
      stateHash: '',
      stateHashOp: 0,
      version: '0',
      versionInForce: this.version,
      versionNewest: 1,
      clockOffsetUs: null,
      diskUsedBytes: 0,
      divergence: null,
      diskRoom: 'enough',
      damageFound: 0,
      damageRepaired: 0,
      members: [...members, this.other],
    } as const;
    return { type: 'status', row };
  }
}
