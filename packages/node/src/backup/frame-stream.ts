import type { ServerResponse } from 'node:http';
import { frameHead, type Progress, type Refusal } from './protocol.ts';

/**
 * A stream ends after this time, and its caller asks again. That frees the stream's slot, and lets the caller present a
 * renewed token.
 */
const lifetimeMs = 30_000;

/**
 * A response that carries frames at the pace of its reader. The reader's token is checked before each write, so the
 * reader gets nothing that committed after a revocation. If the check fails, the stream ends without an error. The
 * reader then asks again, and either presents a renewed token or learns why it is refused.
 */
export class FrameStream {
  private readonly response: ServerResponse;
  private readonly closed: AbortSignal;
  private readonly isAdmitted: () => boolean;
  private isCut = false;
  private readonly endsAtMs = performance.now() + lifetimeMs;

  constructor(response: ServerResponse, closed: AbortSignal, isAdmitted: () => boolean) {
    this.isAdmitted = isAdmitted;
    this.response = response;
    this.closed = closed;
    response.writeHead(200, { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' });
  }

  get isOpen(): boolean {
    return !this.response.destroyed && !this.closed.aborted && performance.now() < this.endsAtMs && this.mayWrite();
  }

  /** Resolves once the socket has taken the data, or has closed. The admin port closes a socket that stalls. */
  async send(pieces: readonly Uint8Array[]): Promise<void> {
    const { response } = this;
    const bytes = Buffer.concat(pieces.flatMap((piece) => [frameHead('data', piece.length), piece]));
    if (response.destroyed || !this.mayWrite() || response.write(bytes)) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        response.off('drain', done).off('close', done);
        resolve();
      };
      response.on('drain', done).on('close', done);
    });
  }

  note(note: Progress | Refusal): void {
    if (!this.mayWrite()) return;
    const json = Buffer.from(JSON.stringify(note));
    this.response.write(Buffer.concat([frameHead('note', json.length), json]));
  }

  /**
   * Whether the caller's token is still accepted. Once false it stays false, because a frame after a dropped one would
   * leave a hole.
   */
  private mayWrite(): boolean {
    this.isCut ||= !this.isAdmitted();
    return !this.isCut;
  }
}
