import { type ClientId, isInForce, type ReplicaId, view, type View } from '@kimberlite/base';
import { YoungMap } from '@kimberlite/base/internal';
import { type ClientReply, settledView } from '@kimberlite/vsr';
import type { ClientMessage, ConnectionErrorCode, ServerMessage } from '@kimberlite/wire';
import type { HostContext } from '../context/host-context.ts';
import type { HostOptions } from '../context/host-options.ts';
import type { ConnectionId, Ports } from '../context/ports.ts';
import { RequestTimer } from '../monitors/request-timer.ts';
import type { AccessGuard } from './access-guard.ts';
import type { Connections } from './connections.ts';
import type { MessageChecks, RefusalCause } from './message-checks.ts';
import { endOf, type SingleCall } from './single-calls.ts';

export interface ResponsesOptions<State> extends Pick<HostContext<State>, 'host' | 'replica'> {
  readonly access: AccessGuard<State>;
  readonly connections: Connections;
  readonly checks: MessageChecks<State>;
  /** Releases all that a connection holds. */
  readonly close: (connection: ConnectionId) => void;
  /** Ends an event-loop iteration. It must clear `isFlushScheduled`, and call `flush`. */
  readonly flush: () => void;
}

/**
 * Sends replies, refusals and errors. A connection's messages of one event-loop iteration become one frame, or end its
 * single call.
 */
export class Responses<State> {
  /**
   * The calls that nodes have made on a caller's behalf. Each has a connection id of its own, which is closed with the
   * reply.
   */
  readonly singleCalls = new YoungMap<ConnectionId, SingleCall>();
  readonly requestTimer: RequestTimer | undefined;
  isFlushScheduled = false;
  private readonly options: ResponsesOptions<State>;
  private readonly host: HostOptions<State>;
  private readonly ports: Ports;
  private readonly connections: Connections;

  constructor(options: ResponsesOptions<State>) {
    const { host } = options;
    this.options = options;
    this.host = host;
    this.ports = host.ports;
    this.connections = options.connections;
    const { clock, metrics } = host.ports;
    this.requestTimer = metrics.observeRequest && new RequestTimer(clock, metrics.observeRequest);
    metrics.watchGauge?.('client_queue_bytes', () => this.unreadBytes());
  }

  refuse(connection: ConnectionId, message: ClientMessage, cause: RefusalCause): void {
    const { reason, retryAfterMs, command, code, ...details } = cause;
    const coded = code !== undefined && isInForce('callers', this.connections.versionOf(connection)) && { code };
    const hasIndex = command !== undefined && isInForce('coded-refusals', this.connections.versionOf(connection));
    const refusal = { reason, retryAfterMs, ...this.currentView(), ...details, ...coded, ...(hasIndex && { command }) };
    const { message: text = reason } = details;
    if (message.type === 'request') {
      const { session, number } = message.request;
      this.send(connection, { type: 'reply', reply: { type: 'refused', session, number, refusal } });
    } else if (message.type === 'query') {
      this.send(connection, { type: 'reply', reply: { type: 'query-refused', query: message.query.query, refusal } });
    } else if (reason === 'recovering') {
      // Close the connection instead of ending the watch. A client does not reopen an ended watch, but moves those of a
      // closed connection to another node.
      this.disconnect(connection, 'stopping', text);
    } else if (message.type === 'watch') {
      this.send(connection, {
        type: 'watch-ended',
        watch: message.watch,
        reason: reason === 'denied' ? 'denied' : 'invalid',
        oldest: null,
        message: text,
        ...coded,
      });
    } else this.disconnect(connection, 'bad-frame', text);
  }

  /** The view and primary as far as this replica knows. Before it has booted, it names itself. */
  currentView(): { readonly view: View; readonly primary: ReplicaId } {
    const replica = this.options.replica();
    if (replica === undefined) return { view: view(0), primary: this.host.replica };
    return settledView(replica);
  }

  send(connection: ConnectionId, message: ServerMessage): void {
    if (message.type === 'reply') this.requestTimer?.replied(connection, message.reply);
    this.connections.send(connection, message);
    this.scheduleFlush();
  }

  /** Sends the current view and primary to every connected client. */
  broadcastView(): void {
    this.connections.broadcast({ type: 'view', ...this.currentView() });
    this.scheduleFlush();
  }

  /** Refuses a query as overloaded if its client has too many unread results, so that they cannot fill the memory. */
  reply(client: ClientId, reply: ClientReply): void {
    const connection = this.connections.connectionOf(client);
    if (connection === undefined) return;
    if (reply.type === 'outcome' && !this.connections.admitOutcome(connection, reply.session, reply.number)) return;
    if (reply.type === 'outcome') this.options.checks.replied(connection, reply.body);
    const tooMuch =
      reply.type === 'answer' &&
      !this.connections.admitAnswer(
        connection,
        reply.body.length,
        this.singleCalls.get(connection)?.unreadBytes?.() ?? this.ports.clients.waitingBytes(connection),
      );
    if (!tooMuch)
      return this.send(connection, { type: 'reply', reply: this.options.access.visibleReply(connection, reply) });
    const refusal = { reason: 'overloaded', retryAfterMs: 100, ...this.currentView() } as const;
    this.send(connection, { type: 'reply', reply: { type: 'query-refused', query: reply.query, refusal } });
  }

  /**
   * Drops the queued replies, because they come from a quarantined state. Queries are refused. An outcome must not be
   * refused, because its command has committed: the client resends it, and another replica answers.
   */
  withholdAnswers(): void {
    const refusal = { reason: 'quarantined', retryAfterMs: 50, ...this.currentView() } as const;
    this.connections.revise((message) => {
      if (message.type !== 'reply') return message;
      if (message.reply.type === 'outcome') return null;
      if (message.reply.type !== 'answer') return message;
      return { type: 'reply', reply: { type: 'query-refused', query: message.reply.query, refusal } };
    });
  }

  disconnect(connection: ConnectionId, code: ConnectionErrorCode, message: string): void {
    const call = this.singleCalls.get(connection);
    if (call !== undefined) return this.endCall(connection, call, [{ type: 'error', code, message }]);
    this.ports.clients.send(connection, this.host.codec.encodeServerFrame([{ type: 'error', code, message }]));
    this.options.close(connection);
    this.ports.clients.close(connection, message);
  }

  private endCall(connection: ConnectionId, call: SingleCall, messages: readonly ServerMessage[]): void {
    if (messages.length === 0) return;
    this.options.close(connection);
    call.replied(messages);
  }

  scheduleFlush(): void {
    if (this.isFlushScheduled) return;
    this.isFlushScheduled = true;
    this.ports.timers.defer(this.options.flush);
  }

  /** Ends every `SingleCall` with a `view` message, so that the node that made it retries at another replica. */
  endSingleCalls(): void {
    for (const [connection, call] of [...this.singleCalls])
      this.endCall(connection, call, [{ type: 'view', ...this.currentView() }]);
  }

  flush(): void {
    const failed: ConnectionId[] = [];
    const ended: Parameters<typeof this.endCall>[] = [];
    this.connections.flush((connection, messages, version) => {
      const call = this.singleCalls.get(connection);
      if (call !== undefined) return void ended.push([connection, call, endOf(call, messages)]);
      const frames = this.encode(messages, version);
      if (frames === null) failed.push(connection);
      else for (const frame of frames) this.ports.clients.send(connection, frame);
    });
    this.requestTimer?.flushed();
    for (const each of ended) this.endCall(...each);
    for (const connection of failed)
      this.disconnect(connection, 'too-large', 'the node cannot encode its reply; see its log');
  }

  private unreadBytes(): number {
    let bytes = 0;
    for (const [, connection] of this.connections.clients()) bytes += this.ports.clients.waitingBytes(connection);
    return bytes;
  }

  /**
   * Returns null if a bug makes the messages unencodable. Only that client is disconnected: if the process crashed
   * instead, the client would retry on the next node and crash it too.
   */
  private encode(messages: readonly ServerMessage[], version: number): readonly Uint8Array[] | null {
    try {
      return this.host.codec.encodeServerFrames(messages, version);
    } catch (error) {
      const types = [...new Set(messages.map(({ type }) => type))].join();
      this.ports.journal.write('error', 'cannot encode a message for a client', { types, error: String(error) });
      return null;
    }
  }
}
