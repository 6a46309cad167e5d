import { randomBytes } from 'node:crypto';
import {
  clientId,
  protocolVersion,
  requestNumber,
  type SessionNumber,
  sessionNumber,
  sessionWindowMax,
} from '@kimberlite/base';
import { nodeCrc32, nodeHasher } from '@kimberlite/node';
import { type ClientMessage, createCodec, decodeOutcomes, encodeCommands, type ServerMessage } from '@kimberlite/wire';
import { WebSocket } from 'ws';
import { socketTls } from '../cluster-access.ts';
import type { Recorded } from '../load.ts';
import { extraClient, type RiggedStage } from './rigged.ts';

type Reply = Extract<ServerMessage, { type: 'reply' }>['reply'];
type Ending = Pick<Recorded, 'outcome' | 'position' | 'code' | 'error'>;

/** After this much silence, a flooder gives up. The outcome of its open requests is unknown. */
const silenceMsMax = 5_000;

const codec = createCodec({ crc32: nodeCrc32, hasher: nodeHasher });

/**
 * A session that sends a whole window of inserts at once, each exactly once. The SDK cannot overload a primary this
 * way: it gathers calls into few requests, and backs off and retries without telling its caller.
 */
export class Flooder {
  /** Resolves with whether the node registered a session. */
  readonly ready: Promise<boolean>;
  /** Resolves when the connection has closed and every request is in the load's history. */
  readonly done: Promise<void>;
  /** Requests that the node refused because its queue was full. */
  overloaded = 0;
  private readonly stage: RiggedStage;
  private readonly socket: WebSocket;
  private readonly silence: NodeJS.Timeout;
  /** Row ids by request number. */
  private readonly open = new Map<number, number>();
  private session: SessionNumber = sessionNumber(0);
  private sentAt = 0;
  private onReady: (isRegistered: boolean) => void = () => {};
  private readonly hangUp = (): void => this.socket.terminate();

  constructor(stage: RiggedStage, endpoint: string) {
    const { tls, token } = stage.rig.cluster.access;
    this.stage = stage;
    this.socket = new WebSocket(endpoint, { ...socketTls({ tls }), perMessageDeflate: false });
    this.silence = setTimeout(this.hangUp, silenceMsMax);
    this.ready = new Promise((resolve) => (this.onReady = resolve));
    this.done = new Promise((resolve) => this.socket.once('close', () => resolve(this.onClose())));
    const client = clientId(randomBytes(16).toString('hex'));
    const hello = { type: 'hello', protocolVersion, client, cluster: null, ...(token && { token: token() }) } as const;
    this.socket.on('open', () => this.socket.send(codec.encodeClientFrame([hello], protocolVersion)));
    this.socket.on('message', (frame: Buffer) => this.onFrame(frame));
    this.socket.on('error', this.hangUp);
    stage.rig.halted.addEventListener('abort', this.hangUp);
  }

  /**
   * Encodes a window of requests in advance, and returns the function that sends it. Encoding is slower than the node's
   * reading, so encoding while sending would not overload the node.
   */
  prepare(): () => void {
    const { rig, tenantId } = this.stage;
    const ids = Array.from({ length: sessionWindowMax }, () => rig.nextRowId());
    const requests = ids.map((id, index) =>
      this.request(index + 1, encodeCommands([{ type: 'Insert', tenantId, table: 'rows', row: { id, value: id } }])),
    );
    const frame = codec.encodeClientFrame(requests, protocolVersion);
    return () => {
      if (this.socket.readyState !== WebSocket.OPEN) return;
      ids.forEach((id, index) => this.open.set(index + 1, id));
      this.sentAt = performance.now();
      this.silence.refresh();
      this.socket.send(frame);
    };
  }

  private request(number: number, body: Uint8Array): ClientMessage {
    const floor = requestNumber(Math.min(number, 1));
    const request = { session: this.session, number: requestNumber(number), floor, checksum: nodeHasher(body), body };
    return { type: 'request', request };
  }

  private onFrame(frame: Uint8Array): void {
    const messages = codec.decodeServerFrame(frame);
    if (!messages.ok) return this.hangUp();
    this.silence.refresh();
    for (const message of messages.value) {
      if (message.type === 'reply') this.onReply(message.reply);
      if (message.type !== 'welcome') continue;
      this.socket.send(codec.encodeClientFrame([this.request(0, new Uint8Array())], protocolVersion));
    }
  }

  private onReply(reply: Reply): void {
    if (reply.type === 'registered') {
      this.session = reply.session;
      return this.onReady(true);
    }
    if (reply.type === 'refused') {
      const { reason } = reply.refusal;
      if (reason === 'overloaded') this.overloaded++;
      const code = reason === 'overloaded' ? 'Overloaded' : reason;
      this.end(reply.number, { outcome: 'not-applied', code, error: `the node refused the request: ${reason}` });
    }
    if (reply.type === 'outcome') this.end(reply.number, endingOf(reply.body));
    if (this.open.size === 0) this.hangUp();
  }

  private end(number: number, ending: Ending): void {
    const id = this.open.get(number);
    if (id === undefined) return;
    this.open.delete(number);
    const now = performance.now();
    this.stage.load.history.push({
      client: extraClient,
      kind: 'insert',
      key: String(id),
      value: id,
      invokedAt: this.sentAt,
      returnedAt: ending.outcome === 'unknown' ? Number.POSITIVE_INFINITY : now,
      ...(ending.outcome !== 'ok' && { failedAt: now }),
      ...ending,
    });
  }

  private onClose(): void {
    clearTimeout(this.silence);
    this.stage.rig.halted.removeEventListener('abort', this.hangUp);
    this.onReady(false);
    for (const number of this.open.keys()) this.end(number, { outcome: 'unknown', code: 'Timeout', error: 'no reply' });
  }
}

function endingOf(body: Uint8Array): Ending {
  const outcomes = decodeOutcomes(body);
  const [outcome] = outcomes.ok ? outcomes.value : [];
  if (outcome === undefined) return { outcome: 'unknown', error: 'the reply has no outcome' };
  if (outcome.ok) return { outcome: 'ok', position: outcome.position };
  return { outcome: 'not-applied', code: outcome.error.code, error: outcome.error.message };
}
