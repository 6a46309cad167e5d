import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { receiveSmallFrames } from '@kimberlite/client/embedded';
import { WebSocket } from 'ws';
import { closeCodeOf, closeReason, type PeerRefusal, refusalOfCloseCode } from '../network/close-codes.ts';
import { cork } from '../network/cork-socket.ts';
import { sendBinary } from '../network/send-binary.ts';
import { bulkReadBytesMin } from './bulk-arrivals.ts';
import { decodePauseNotice, encodePauseNotice } from './pause-notices.ts';
import type { PeerFigures } from './peer-figures.ts';
import type { HandshakeOptions } from './peer-handshake.ts';
import { PeerHandshake } from './peer-handshake.ts';
import { closeGraceMs, handshakeTimeoutMs, livenessTickMs, peerSilentTicksMax } from '../network/socket-limits.ts';
import { truncateUtf8 } from '@kimberlite/node-base/truncate-utf8';
import type { PeerHello } from '@kimberlite/wire';

export interface PeerLinkEvents {
  /** Both sides have accepted: frames may be sent. Not called after `ended`. */
  readonly accepted: (hello: PeerHello, version: number, key: Uint8Array) => void;
  readonly frame: (frame: Uint8Array) => void;
  /** Called when the peer announces that it may be silent for this long. */
  readonly pausing?: (pauseMs: number) => void;
  /** This many bytes have been read at once. Their frame may be incomplete. */
  readonly arriving?: (bytes: number) => void;
  /** Called exactly once. `refusal` is set if one side refused the other, and `byThem` if the peer refused. */
  readonly ended: (why: PeerLinkEnd) => void;
}

export interface PeerLinkEnd {
  readonly refusal: PeerRefusal | null;
  readonly byThem: boolean;
  /** The peer's handshake message, if this side accepted it but the peer never confirmed. */
  readonly peerHello: PeerHello | null;
  /** A system error code, or how the socket closed. */
  readonly reason: string;
}

/** Bytes of an unexpected HTTP response that are logged. */
const responseBytesMax = 200;

/** Ticks after which a busy connection is pinged anyway, to measure its round trip. */
const roundTripTicks = 3;

/** ws delivers Buffers, whose `slice` does not copy. The pure packages expect plain arrays. */
export const plainBytes = (data: Buffer): Uint8Array => new Uint8Array(data.buffer, data.byteOffset, data.length);

/**
 * One connection between two replicas: its handshake, its bounded send queue, and pings that detect a silent failure
 * such as a pulled cable. Owns the WebSocket.
 */
export class PeerLink {
  private readonly socket: WebSocket;
  private raw: Duplex | null = null;
  private readonly isDialer: boolean;
  private readonly events: PeerLinkEvents;
  private readonly queueBytesMax: number;
  private handshake: PeerHandshake | null;
  /** Set after this side has accepted the peer, until the peer shows that it has accepted this side. */
  private unconfirmed: { readonly hello: PeerHello; readonly version: number; readonly key: Uint8Array } | null = null;
  private readonly deadline: NodeJS.Timeout;
  private liveness: NodeJS.Timeout | undefined;
  private silentTicks = 0;
  /** Whether a frame was sent since the last tick. */
  private hasSent = false;
  private ticksSincePing = 0;
  /**
   * The ping whose round trip is being measured. Pings are answered in order, so its pong has arrived when `pongs`
   * reaches its `number`.
   */
  private timedPing: { readonly number: number; readonly sentMs: number } | null = null;
  private pings = 0;
  private pongs = 0;
  private roundTripMs: number | null = null;
  private refusal: PeerRefusal | null = null;
  private lastError = '';
  private hasEnded = false;

  constructor(
    socket: WebSocket,
    options: { readonly handshake: HandshakeOptions; readonly queueBytesMax: number; readonly events: PeerLinkEvents },
  ) {
    this.socket = socket;
    this.isDialer = options.handshake.side === 'dialer';
    this.events = options.events;
    this.queueBytesMax = options.queueBytesMax;
    this.handshake = new PeerHandshake(options.handshake);
    this.deadline = setTimeout(() => this.onDeadline(), handshakeTimeoutMs);
    socket.on('message', (data: Buffer, isBinary: boolean) => this.onMessage(data, isBinary));
    socket.on('ping', (payload) => {
      const pauseMs = decodePauseNotice(payload.toString());
      if (pauseMs !== null && this.accepted) this.events.pausing?.(pauseMs);
    });
    socket.on('pong', () => this.onPong());
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // Keep the first error, which is the cause. Ending the connection may raise another.
      if (this.lastError === '') this.lastError = error.code ?? error.message;
    });
    socket.on('close', (code, reason) => this.end(code, reason.toString()));
  }

  /** Call it once the WebSocket is open, with its underlying stream. */
  opened(raw: Duplex): void {
    this.raw = raw;
    receiveSmallFrames(this.socket);
    // Count raw bytes as a sign of life, because a large message is delivered only when it is complete.
    raw.on('data', ({ length }: Buffer) => {
      this.silentTicks = 0;
      if (length >= bulkReadBytesMin) this.events.arriving?.(length);
    });
    if (this.handshake !== null) this.write(this.handshake.challenge());
  }

  /**
   * Handles an HTTP response in place of the upgrade. Its first line becomes the reason, whether or not a replica sent
   * it.
   */
  upgradeRefused(response: IncomingMessage): void {
    const finish = (text: string): void => {
      if (this.lastError !== '') return;
      const [line = ''] = text.split(/[\r\n]/, 1);
      this.lastError = `HTTP ${response.statusCode ?? ''}${line === '' ? '' : `: ${truncateUtf8(line, responseBytesMax)}`}`;
      this.socket.terminate();
    };
    response.on('error', () => {});
    response.once('data', (piece: Buffer) => finish(piece.toString()));
    response.once('end', () => finish(''));
  }

  get accepted(): boolean {
    return (
      this.handshake === null &&
      this.unconfirmed === null &&
      !this.hasEnded &&
      this.socket.readyState === WebSocket.OPEN
    );
  }

  get isEncrypted(): boolean {
    return this.raw !== null && 'encrypted' in this.raw;
  }

  figures(): PeerFigures {
    return { roundTripMs: this.roundTripMs, queuedBytes: this.socket.bufferedAmount };
  }

  /** Returns false and drops the frame if the link is down or its queue is full. */
  send(frame: Uint8Array): boolean {
    if (!this.accepted) return false;
    const waiting = this.socket.bufferedAmount;
    if (waiting > 0 && waiting + frame.length > this.queueBytesMax) return false;
    this.write(frame);
    this.hasSent = true;
    return true;
  }

  /** Sends a pause notice with the next flush. Its pong is counted, but not timed. */
  announcePause(pauseMs: number): void {
    if (!this.accepted) return;
    this.pings += 1;
    if (this.raw !== null) cork(this.raw);
    this.socket.ping(encodePauseNotice(pauseMs));
  }

  /** Closes the connection. The close frame carries the refusal, so that both nodes log it. */
  refuse(refusal: PeerRefusal): void {
    if (this.hasEnded || this.refusal !== null) return;
    this.refusal = refusal;
    this.socket.close(closeCodeOf(refusal.code), closeReason(refusal.message));
    setTimeout(() => this.socket.terminate(), closeGraceMs).unref();
  }

  terminate(): void {
    this.socket.terminate();
  }

  /**
   * Resets the silence counter. Called when the peer has announced a prolonged pause on another connection, and so
   * cannot answer pings.
   */
  excuseSilence(): void {
    this.silentTicks = 0;
  }

  /**
   * Ends a handshake that has timed out. If the dial was never answered, that is not reported as a refusal: the host is
   * down or cut off.
   */
  private onDeadline(): void {
    const within = `within ${handshakeTimeoutMs} ms`;
    if (this.raw !== null)
      return this.refuse({ code: 'handshake-timeout', message: `the handshake did not finish ${within}` });
    this.lastError ||= `no answer ${within}`;
    this.socket.terminate();
  }

  private write(frame: Uint8Array): void {
    if (this.raw === null) this.socket.send(frame);
    else sendBinary(this.socket, this.raw, frame, this.isDialer);
  }

  private onMessage(data: Buffer, isBinary: boolean): void {
    if (this.hasEnded || this.refusal !== null) return;
    if (!isBinary)
      return this.refuse({ code: 'bad-frame', message: 'received a text frame; replicas send binary frames' });
    const frame = plainBytes(data);
    if (this.handshake === null) {
      this.confirm();
      return this.events.frame(frame);
    }
    const step = this.handshake.receive(frame);
    switch (step.type) {
      case 'introduce':
        return this.write(step.frame);
      case 'refused':
        return this.refuse(step.refusal);
      case 'accepted':
        this.handshake = null;
        this.unconfirmed = step;
        // The pong confirms the handshake: the peer reads this ping after our hello, and does not answer if it refuses
        // that.
        return this.ping();
    }
  }

  private ping(): void {
    this.ticksSincePing = 0;
    this.pings += 1;
    this.timedPing ??= { number: this.pings, sentMs: performance.now() };
    this.socket.ping();
  }

  private onPong(): void {
    this.pongs += 1;
    if (this.timedPing !== null && this.pongs >= this.timedPing.number) {
      this.roundTripMs = performance.now() - this.timedPing.sentMs;
      this.timedPing = null;
    }
    this.confirm();
  }

  /** Completes the handshake. A peer sends pongs and frames only after it has accepted this side. */
  private confirm(): void {
    if (this.unconfirmed === null || this.hasEnded || this.refusal !== null) return;
    const { hello, version, key } = this.unconfirmed;
    this.unconfirmed = null;
    clearTimeout(this.deadline);
    this.liveness = setInterval(() => this.tick(), livenessTickMs);
    this.events.accepted(hello, version, key);
  }

  private tick(): void {
    if (this.silentTicks >= peerSilentTicksMax) {
      this.lastError = `no reply to ${this.silentTicks} pings`;
      return this.socket.terminate();
    }
    // Skip the ping while frames flow both ways, unless a round-trip measurement is due.
    this.ticksSincePing += 1;
    if (this.silentTicks > 0 || !this.hasSent || this.ticksSincePing >= roundTripTicks) this.ping();
    this.silentTicks += 1;
    this.hasSent = false;
  }

  private end(code: number, reason: string): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    clearTimeout(this.deadline);
    clearInterval(this.liveness);
    const remoteCode = this.refusal === null ? refusalOfCloseCode(code) : undefined;
    const refusal = this.refusal ?? (remoteCode === undefined ? null : { code: remoteCode, message: reason });
    const how = this.lastError !== '' ? this.lastError : `closed with ${code}${reason === '' ? '' : ` (${reason})`}`;
    this.events.ended({
      refusal,
      byThem: remoteCode !== undefined,
      peerHello: this.unconfirmed?.hello ?? null,
      reason: how,
    });
  }
}
