import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

/** Bytes that one direction of a connection buffers before it stops reading, as a TCP window would. */
const windowBytes = 4_194_304;

/** One direction of a network path, shared by all connections over it. */
export class Path {
  /** Totals since the start. */
  readonly counts = { heldBytes: 0, delayedBytes: 0 };
  private readonly streams = new Set<Stream>();
  private blocked = false;
  private delayMs: (() => number) | null = null;

  get isBlocked(): boolean {
    return this.blocked;
  }

  /** While blocked, neither data nor a close arrives. Both arrive afterwards, as TCP would retransmit them. */
  block(blocked: boolean): void {
    this.blocked = blocked;
    for (const stream of this.streams) stream.deliver();
  }

  /** Draws a delay for each chunk. Chunks stay in order. */
  delay(delayMs: (() => number) | null): void {
    this.delayMs = delayMs;
  }

  /** Counts a chunk that enters the path, and returns when it is due. */
  admit(bytes: number): number {
    if (this.blocked) this.counts.heldBytes += bytes;
    if (this.delayMs === null) return 0;
    this.counts.delayedBytes += bytes;
    return performance.now() + this.delayMs();
  }

  carry(source: Socket, target: Socket): void {
    const stream = new Stream(this, source, target);
    this.streams.add(stream);
    target.once('close', () => this.streams.delete(stream));
  }
}

/** One direction of one connection. */
class Stream {
  private readonly path: Path;
  private readonly source: Socket;
  private readonly target: Socket;
  /** The chunks that await delivery. An entry whose `bytes` is null means that the source has closed. */
  private readonly queue: { readonly bytes: Buffer | null; readonly dueAt: number }[] = [];
  private queuedBytes = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(path: Path, source: Socket, target: Socket) {
    this.path = path;
    this.source = source;
    this.target = target;
    source.on('data', (bytes: Buffer) => this.enqueue(bytes));
    source.once('close', () => this.enqueue(null));
    target.on('drain', () => this.deliver());
  }

  deliver(): void {
    const { queue, source, target } = this;
    clearTimeout(this.timer);
    for (let next = queue[0]; next !== undefined && !this.path.isBlocked; next = queue[0]) {
      const waitMs = next.dueAt - performance.now();
      if (waitMs > 0) {
        this.timer = setTimeout(() => this.deliver(), waitMs);
        break;
      }
      queue.shift();
      this.queuedBytes -= next.bytes?.length ?? 0;
      if (next.bytes === null) target.destroySoon();
      else if (target.writable) target.write(next.bytes);
    }
    if (this.queuedBytes + target.writableLength > windowBytes) source.pause();
    else source.resume();
  }

  private enqueue(bytes: Buffer | null): void {
    const length = bytes?.length ?? 0;
    this.queue.push({ bytes, dueAt: this.path.admit(length) });
    this.queuedBytes += length;
    this.deliver();
  }
}

/** Forwards TCP connections to one loopback port. It does not read them, so TLS passes through. */
export class TcpProxy {
  /** Connections accepted since the start. */
  accepted = 0;
  private readonly server: Server;
  private readonly callees = new Set<Socket>();
  private readonly callers = new Set<Socket>();

  /** `out` carries data towards `port`, and `back` the answers. */
  constructor(port: number, out: Path, back: Path) {
    this.server = createServer({ noDelay: true }, (caller) => {
      const callee = connect({ host: '127.0.0.1', port, noDelay: true });
      this.accepted++;
      this.track(caller, this.callers);
      this.track(callee, this.callees);
      out.carry(caller, callee);
      back.carry(callee, caller);
    });
  }

  /** Listens on a free loopback port, and returns it. */
  async listen(): Promise<number> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
    return (this.server.address() as AddressInfo).port;
  }

  /** Closes both ends of every connection at once. Returns the number of connections. */
  dropConnections(): number {
    const count = this.callers.size;
    for (const socket of [...this.callers, ...this.callees]) socket.destroy();
    return count;
  }

  close(): void {
    this.server.close();
    this.dropConnections();
  }

  private track(socket: Socket, among: Set<Socket>): void {
    among.add(socket);
    // Ignore socket errors. A `close` event follows each error, and the proxy forwards the close to the other end.
    socket.on('error', () => {});
    socket.once('close', () => among.delete(socket));
  }
}
