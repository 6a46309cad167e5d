import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { WebSocket } from 'ws';
import { closeCodeOf, closeReason, type PeerRefusal, refusalOfCloseCode } from '../close-codes.ts';
import { cork } from '../cork-socket.ts';
import type { PeerFigures } from './peer-figures.ts';
import type { HandshakeOptions } from './peer-handshake.ts';
import { PeerHandshake } from './peer-handshake.ts';
import { closeGraceMs, handshakeTimeoutMs, livenessTickMs, peerSilentTicksMax } from '../socket-limits.ts';
import { truncateUtf8 } from '../truncate-utf8.ts';
import type { PeerHello } from '@kimberlite/wire';

export interface PeerLinkEvents {
  /** Both sides have accepted: frames may be sent. Not called after `ended`. */
  readonly accepted: (hello: PeerHello, version: number, key: Uint8Array) => void;
  readonly frame: (frame: Uint8Array) => void;
  /** Exactly once. `refusal` when one side refused the other; `byThem` when it was the other one. */
  readonly ended: (why: PeerLinkEnd) => void;
}

export interface PeerLinkEnd {
  readonly refusal: PeerRefusal | null;
  readonly byThem: boolean;
  /** Who it was, where this side had accepted it and the other did not accept us. */
  readonly met: PeerHello | null;
  /** What the socket said otherwise: a system error's code, or how it closed. */
  readonly reason: string;
}

/** Of what a stranger answers, in a line of the log. */
const answerBytesMax = 200;

/** Ticks after which a busy connection is pinged anyway, to measure its round trip. */
const roundTripTicks = 3;

/** ws hands out Buffers, whose `slice` does not copy; the pure rooms get plain arrays. */
export const plainBytes = (data: Buffer): Uint8Array => new Uint8Array(data.buffer, data.byteOffset, data.length);

/**
 * One connection between two replicas: handshake, bounded sending, and noticing that the other end has gone without a
 * word (a pulled cable closes no socket). Owns the WebSocket.
 */
export class PeerLink {
  private readonly socket: WebSocket;
  private raw: Duplex | null = null;
  private readonly events: PeerLinkEvents;
  private readonly queueBytesMax: number;
  private handshake: PeerHandshake | null;
  /** Accepted here, while nothing has shown yet that the other side accepts us. */
  private met: { readonly hello: PeerHello; readonly version: number; readonly key: Uint8Array } | null = null;
  private readonly deadline: NodeJS.Timeout;
  private liveness: NodeJS.Timeout | undefined;
  private silentTicks = 0;
  /** Whether a frame was sent since the last tick. */
  private hasSent = false;
  private ticksSincePing = 0;
  /** Pings are answered in order, so the timed one is answered when `pongs` reaches its number. */
  private timedPing: { readonly number: number; readonly sentMs: number } | null = null;
  private pings = 0;
  private pongs = 0;
  private roundTripMs: number | null = null;
  private refusal: PeerRefusal | null = null;
  private lastError = '';
  private over = false;

  constructor(
    socket: WebSocket,
    options: { readonly handshake: HandshakeOptions; readonly queueBytesMax: number; readonly events: PeerLinkEvents },
  ) {
    this.socket = socket;
    this.events = options.events;
    this.queueBytesMax = options.queueBytesMax;
    this.handshake = new PeerHandshake(options.handshake);
    this.deadline = setTimeout(
      () =>
        this.refuse({
          code: 'handshake-timeout',
          message: `the handshake did not finish within ${handshakeTimeoutMs} ms`,
        }),
      handshakeTimeoutMs,
    );
    socket.on('message', (data: Buffer, isBinary: boolean) => this.onMessage(data, isBinary));
    socket.on('pong', () => this.onPong());
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // The first one says why; ending the connection may make another.
      if (this.lastError === '') this.lastError = error.code ?? error.message;
    });
    socket.on('close', (code, reason) => this.end(code, reason.toString()));
  }

  /** To be called once the WebSocket is open, with the stream under it. */
  opened(raw: Duplex): void {
    this.raw = raw;
    // Not its messages: a large one is heard of once all of it is there.
    raw.on('data', () => {
      this.silentTicks = 0;
    });
    if (this.handshake !== null) this.write(this.handshake.challenge());
  }

  /** Plain HTTP came back instead of a WebSocket: its first words say why, of a replica that refuses as of a stranger. */
  turnedAway(response: IncomingMessage): void {
    const finish = (text: string): void => {
      if (this.lastError !== '') return;
      const [line = ''] = text.split(/[\r\n]/, 1);
      this.lastError = `HTTP ${response.statusCode ?? ''}${line === '' ? '' : `: ${truncateUtf8(line, answerBytesMax)}`}`;
      this.socket.terminate();
    };
    response.on('error', () => {});
    response.once('data', (piece: Buffer) => finish(piece.toString()));
    response.once('end', () => finish(''));
  }

  get accepted(): boolean {
    return this.handshake === null && this.met === null && !this.over && this.socket.readyState === WebSocket.OPEN;
  }

  figures(): PeerFigures {
    return { roundTripMs: this.roundTripMs, queuedBytes: this.socket.bufferedAmount };
  }

  /** False: dropped, because the link is not up or too much is waiting for it already. */
  send(frame: Uint8Array): boolean {
    if (!this.accepted) return false;
    const waiting = this.socket.bufferedAmount;
    if (waiting > 0 && waiting + frame.length > this.queueBytesMax) return false;
    this.write(frame);
    this.hasSent = true;
    return true;
  }

  /** Says why, and ends. The refusal travels in the close frame, so that both logs show it. */
  refuse(refusal: PeerRefusal): void {
    if (this.over || this.refusal !== null) return;
    this.refusal = refusal;
    this.socket.close(closeCodeOf(refusal.code), closeReason(refusal.message));
    setTimeout(() => this.socket.terminate(), closeGraceMs).unref();
  }

  terminate(): void {
    this.socket.terminate();
  }

  private write(frame: Uint8Array): void {
    if (this.raw !== null) cork(this.raw);
    this.socket.send(frame);
  }

  private onMessage(data: Buffer, isBinary: boolean): void {
    if (this.over || this.refusal !== null) return;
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
        this.met = step;
        // Answered behind our introduction, and not at all by a side that refused it.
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

  /** Something came that only a side sends which has accepted us. */
  private confirm(): void {
    if (this.met === null || this.over || this.refusal !== null) return;
    const { hello, version, key } = this.met;
    this.met = null;
    clearTimeout(this.deadline);
    this.liveness = setInterval(() => this.tick(), livenessTickMs);
    this.events.accepted(hello, version, key);
  }

  private tick(): void {
    if (this.silentTicks >= peerSilentTicksMax) {
      this.lastError = `no reply to ${this.silentTicks} pings`;
      return this.socket.terminate();
    }
    // While frames flow both ways, neither side needs another sign of life.
    this.ticksSincePing += 1;
    if (this.silentTicks > 0 || !this.hasSent || this.ticksSincePing >= roundTripTicks) this.ping();
    this.silentTicks += 1;
    this.hasSent = false;
  }

  private end(code: number, reason: string): void {
    if (this.over) return;
    this.over = true;
    clearTimeout(this.deadline);
    clearInterval(this.liveness);
    const theirs = this.refusal === null ? refusalOfCloseCode(code) : undefined;
    const refusal = this.refusal ?? (theirs === undefined ? null : { code: theirs, message: reason });
    const how = this.lastError !== '' ? this.lastError : `closed with ${code}${reason === '' ? '' : ` (${reason})`}`;
    this.events.ended({ refusal, byThem: theirs !== undefined, met: this.met?.hello ?? null, reason: how });
  }
}
