import { IncomingMessage, type Server, ServerResponse, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { usesFastPaths } from '@kimberlite/client/internal';
import { firstByteTimeoutMs, openingTimeoutMs, transferTimeoutMs } from '../socket-limits.ts';
import type { InputAccount, InputScheduler, Step } from './input-scheduler.ts';
import { blankLine, readSimpleHead, SimpleRequest } from './simple-request.ts';
import { type HttpListener, SimpleResponse } from './simple-response.ts';

/** A connection is no longer read once it has this many unanswered requests. */
export const unansweredMax = 32;
/**
 * The bytes of one connection that are parsed per scheduler turn. `min` is too small to hold `unansweredMax` requests,
 * but large enough that a body of blank lines does not take a turn for each.
 */
const sliceBytes = { min: 512, max: 16_384 } as const;
const noBytes = Buffer.alloc(0);
const done = { done: true, value: undefined } as const;

/** Node's own statuses for the errors of a connection. Any other gets 400. */
const errorStatuses: Readonly<Partial<Record<string, number>>> = {
  ERR_HTTP_REQUEST_TIMEOUT: 408,
  HPE_CHUNK_EXTENSIONS_OVERFLOW: 413,
  HPE_HEADER_OVERFLOW: 431,
};

function afterBlankLine(bytes: Buffer, from: number): number | null {
  const at = from < bytes.length ? bytes.indexOf(blankLine, from) : -1;
  return at < 0 ? null : at + blankLine.length;
}

export interface HttpIntakeOptions {
  readonly inputs: InputScheduler;
  /**
   * The caller that a connection counts as for fair scheduling. It must follow from the socket alone, because nothing
   * has been read yet.
   */
  readonly callerOf: (socket: Socket) => unknown;
  /**
   * Called with each request, once the body bytes that arrived with it are parsed. If it is set, simple requests (see
   * simple-request.ts) bypass Node's HTTP server and its listeners.
   */
  readonly request?: HttpListener;
  /** Called after each read from a socket. */
  readonly read?: (() => void) | undefined;
}

/**
 * Runs work after all sockets have been read. Requests that are handled in a row find their code in the processor's
 * caches, which socket reads between them would disturb.
 */
class Batch {
  private readonly works: (() => void)[] = [];

  add(work: () => void): void {
    if (this.works.push(work) === 1) setImmediate(this.run);
  }

  private readonly run = (): void => {
    for (const work of this.works.splice(0)) work();
  };
}

/**
 * Makes a server parse and dispatch requests in the scheduler's turns. By itself, Node parses all that it can read, up
 * to 60,000 requests of each connection, before any timer can fire.
 */
export class HttpIntake {
  private readonly connections = new WeakMap<Socket, Connection>();
  private readonly batch = new Batch();

  /** Takes over the server's connections. Construct this before putting TLS in front of the server. */
  constructor(server: Server, options: HttpIntakeOptions) {
    server.on('connection', (socket) =>
      this.connections.set(socket, new Connection(server, socket, this.batch, options)),
    );
    server.prependListener('request', (request, response) =>
      this.connections.get(request.socket)?.track(request, response),
    );
    server.on('clientError', ({ code = '' }: NodeJS.ErrnoException, socket) => {
      const connection = this.connections.get(socket as Socket);
      if (connection === undefined) socket.destroy();
      else connection.failed(errorStatuses[code] ?? 400);
    });
    // Close the connection after a 417. Node's own response would go on discarding the body without a deadline.
    server.on('checkExpectation', (_, response) => response.writeHead(417, { connection: 'close' }).end());
  }

  /**
   * Stops parsing a socket as HTTP. Call it in the `upgrade` listener. Bytes that were not parsed stay in the socket.
   */
  release(socket: Socket): void {
    this.connections.get(socket)?.release();
    this.connections.delete(socket);
  }
}

/**
 * Feeds a socket's bytes to Node's HTTP parser, one slice per scheduler turn. Bytes that must wait are pushed back into
 * the paused socket, which preserves backpressure and keeps `end` after the data. The parser may pause the socket too,
 * but only during a turn, so resuming after a wait never undoes the parser's pause.
 */
class Connection implements Iterator<Step, void> {
  private readonly server: Server;
  private readonly socket: Socket;
  private readonly batch: Batch;
  private readonly options: HttpIntakeOptions;
  private readonly account: InputAccount;
  private readonly parse: (bytes: Buffer) => void;
  /** `queued`: waiting for the scheduler. `turn`: being parsed. `full`: not read until a pending response ends. */
  private state: 'idle' | 'queued' | 'turn' | 'full' = 'idle';
  /** The chunk that has just arrived, which is parsed directly if the scheduler runs this connection at once. */
  private offered: Buffer | null = null;
  /** The responses to the requests that this turn has parsed. */
  private readonly parsed: ServerResponse[] = [];
  /** The responses that have not been sent yet, oldest first. */
  private readonly unanswered: ServerResponse[] = [];
  private hasParsed = false;
  /** Replaces the server's deadline for the headers of the next request. */
  private extension: NodeJS.Timeout | undefined;
  private isAfterBlankLine = false;
  /**
   * The bytes until the start of the next request. Once only Node's parser knows where requests begin, this stays
   * negative, so that a part of a body is never mistaken for a simple request. Without the fast paths, it is negative
   * from the start.
   */
  private owedBytes = usesFastPaths ? 0 : -1;
  /**
   * Whether Node's server has answered a request on this connection. Simple requests may bypass it only after that,
   * when it has replaced the deadline for headers with the one for idleness.
   */
  private hasAnswered = false;
  /** The response to the simple request in progress. No further request is parsed until it has been sent. */
  private simple: SimpleResponse | null = null;
  /** A simple request that is waiting for its turn in the scheduler. */
  private unserved: SimpleRequest | null = null;
  /**
   * A dummy response that is assigned to the socket during a simple request. Without it, the server would close the
   * connection as idle.
   */
  private placeholder: ServerResponse | undefined;

  constructor(server: Server, socket: Socket, batch: Batch, options: HttpIntakeOptions) {
    this.batch = batch;
    this.server = server;
    this.socket = socket;
    this.options = options;
    // Set `isRelayed`, because the request's body is later scheduled under its token's account. The two accounts would
    // otherwise look like competing callers, and be throttled.
    this.account = { tenant: 'http', caller: options.callerOf(socket), isRelayed: true };
    // Replace the `data` listener that the server has just added, and keep it as the parser. Adding a listener also
    // stops the server from reading the socket natively.
    this.parse = socket.listeners('data').at(-1) as (bytes: Buffer) => void;
    socket.off('data', this.parse).on('data', this.receive);
    // Still serve a waiting request if the caller closes its side of the connection right after sending it.
    socket.on('end', this.queueSimple);
  }

  private readonly receive = (chunk: Buffer): void => {
    if (this.state === 'turn') return this.parseSlice(chunk);
    this.options.read?.();
    if (this.state === 'idle' && this.isFull) this.state = 'full';
    if (this.state === 'idle') {
      if (this.takeSimple(chunk)) return;
      this.state = 'queued';
      this.offered = chunk;
      this.options.inputs.add(this.account, this);
      if (this.offered === null) return;
      this.offered = null;
    }
    this.socket.pause().unshift(chunk);
  };

  /** Called by the scheduler to parse one slice of the connection's input. */
  next(): typeof done {
    const { offered, socket } = this;
    this.offered = null;
    if (socket.destroyed) return done;
    this.state = 'turn';
    if (offered !== null) this.parseSlice(offered);
    else {
      socket.resume().read();
      // Push an empty chunk to clear the stream's flag that a read is pending, so that the next `read` restarts the
      // socket. This code can run inside the socket's own `push`, after which Node.js may stop reading from the
      // descriptor.
      socket.push(noBytes);
    }
    return done;
  }

  track(request: IncomingMessage, response: ServerResponse): void {
    clearTimeout(this.extension);
    this.unanswered.push(response);
    this.parsed.push(response);
    response.on('close', () => {
      this.unanswered.shift();
      if (!request.complete && !this.socket.destroyed) this.limitDiscarding(request);
      this.hasAnswered = true;
      this.readOn();
    });
  }

  release(): void {
    clearTimeout(this.extension);
    this.socket.off('data', this.receive).off('end', this.queueSimple);
  }

  /**
   * Handles an error from Node's server. Its timeout for headers is extended if no request has begun yet, or if the
   * bytes are only waiting for their turn here.
   */
  failed(status: number): void {
    if (status !== 408 || (this.hasParsed && this.state !== 'queued')) return this.refuse(status);
    if (this.extension === undefined) this.socket.once('close', () => clearTimeout(this.extension));
    clearTimeout(this.extension);
    const timeoutMs = this.state === 'queued' || 'encrypted' in this.socket ? openingTimeoutMs : firstByteTimeoutMs;
    this.extension = setTimeout(() => this.refuse(status), timeoutMs - this.server.headersTimeout).unref();
  }

  private refuse(status: number): void {
    const { socket } = this;
    if (socket.writable && (this.simple ?? this.unanswered[0])?.headersSent !== true)
      socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n\r\n`);
    socket.destroy();
  }

  private readOn(): void {
    if (this.state !== 'full') return;
    this.state = 'idle';
    this.socket.resume();
  }

  /**
   * Handles the chunk on the fast path if it is exactly one simple request (see simple-request.ts). Returns false if
   * Node's parser must take it. The check bypasses the scheduler, because it costs no more than the read did.
   */
  private takeSimple(chunk: Buffer): boolean {
    if (this.owedBytes !== 0) return false;
    const { socket, options } = this;
    const head = readSimpleHead(chunk);
    const isFree = this.hasAnswered && this.unanswered.length === 0 && socket.writable;
    if (head?.totalBytes !== chunk.length || !isFree || options.request === undefined) {
      this.owedBytes = head?.totalBytes ?? -1;
      return false;
    }
    this.unserved = new SimpleRequest(socket, head, chunk);
    this.simple = new SimpleResponse(this.unserved, this.server.keepAliveTimeout);
    this.simple.on('close', this.endSimple);
    this.placeholder ??= new ServerResponse(new IncomingMessage(socket))
      .on('timeout', () => {})
      .on('close', () => this.simple?.close());
    this.placeholder.assignSocket(socket);
    this.batch.add(this.queueSimple);
    return true;
  }

  private readonly queueSimple = (): void => {
    if (this.unserved !== null) this.options.inputs.add(this.account, { next: this.serveSimple });
  };

  private readonly serveSimple = (): typeof done => {
    const { unserved, simple } = this;
    this.unserved = null;
    if (unserved !== null && simple !== null) this.options.request?.(unserved, simple);
    return done;
  };

  private readonly endSimple = (): void => {
    this.simple = null;
    this.placeholder?.detachSocket(this.socket);
    this.readOn();
  };

  /**
   * Whether to stop reading requests. The limit is higher in the middle of a request's headers, because their timeout
   * would keep running during the pause.
   */
  private get isFull(): boolean {
    return (
      this.simple !== null || this.unanswered.length >= (this.isAfterBlankLine ? unansweredMax : 2 * unansweredMax)
    );
  }

  private parseSlice(chunk: Buffer): void {
    this.state = 'idle';
    if (this.takeSimple(chunk)) return;
    const most = chunk.length > sliceBytes.max ? chunk.subarray(0, sliceBytes.max) : chunk;
    const hasSpace = this.unanswered.length < unansweredMax;
    const after = afterBlankLine(most, hasSpace ? sliceBytes.min : 0);
    // End the slice at a request's blank line only if another follows, so that a single request is parsed in one turn
    // with its body.
    const end = after === null || (hasSpace && afterBlankLine(most, after) === null) ? most.length : after;
    this.isAfterBlankLine = end === after;
    this.hasParsed = true;
    this.owedBytes -= end;
    this.parse(end === chunk.length ? chunk : chunk.subarray(0, end));
    for (let response = this.parsed.shift(); response !== undefined; response = this.parsed.shift())
      this.options.request?.(response.req, response);
    if (end < chunk.length) this.socket.unshift(chunk.subarray(end));
  }

  /**
   * Limits how long the rest of a body may keep arriving after the response. Node would go on discarding it forever.
   */
  private limitDiscarding(request: IncomingMessage): void {
    const { socket } = this;
    const late = setTimeout(() => request.complete || socket.destroy(), transferTimeoutMs).unref();
    const cancel = (): void => {
      clearTimeout(late);
      socket.off('close', cancel);
    };
    request.once('end', cancel);
    socket.once('close', cancel);
  }
}
