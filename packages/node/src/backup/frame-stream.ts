import type { ServerResponse } from 'node:http';
import { frameHead, type Progress, type Refusal } from './protocol.ts';

/** The caller then asks again, so an expired or revoked token stops working within this time. */
const lifetimeMs = 30_000;

/** A response that carries frames at the pace of its reader. */
export class FrameStream {
  private readonly response: ServerResponse;
  private readonly closed: AbortSignal;
  private readonly endsAtMs = performance.now() + lifetimeMs;

  constructor(response: ServerResponse, closed: AbortSignal) {
    this.response = response;
    this.closed = closed;
    response.writeHead(200, { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' });
  }

  get isOpen(): boolean {
    return !this.response.destroyed && !this.closed.aborted && performance.now() < this.endsAtMs;
  }

  /** Resolves once the socket has taken the data, or has closed. The admin port closes a socket that stalls. */
  async send(pieces: readonly Uint8Array[]): Promise<void> {
    const { response } = this;
    const bytes = Buffer.concat(pieces.flatMap((piece) => [frameHead('data', piece.length), piece]));
    if (response.destroyed || response.write(bytes)) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        response.off('drain', done).off('close', done);
        resolve();
      };
      response.on('drain', done).on('close', done);
    });
  }

  note(note: Progress | Refusal): void {
    const json = Buffer.from(JSON.stringify(note));
    this.response.write(Buffer.concat([frameHead('note', json.length), json]));
  }
}
