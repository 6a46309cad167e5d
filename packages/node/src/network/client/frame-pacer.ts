/** Client frames handled in one event-loop iteration. This also bounds the replies that one commit sends. */
export const framesPerIteration = 256;
/** Bytes of waiting frames. Beyond this they are handled at once, which delays further reading. */
export const waitingBytesMax = 16_777_216;
/** Bytes of memory that a waiting frame takes beside its content. */
const overheadBytes = 256;

/**
 * Spreads a burst of client frames over several event-loop iterations, in order. Handling thousands at once would keep
 * the primary from its peers for long enough to cause a view change.
 */
export class FramePacer<Source> {
  private readonly handle: (source: Source, frame: Uint8Array) => void;
  private readonly congested: (() => void) | undefined;
  private readonly waiting: (readonly [Source, Uint8Array])[] = [];
  private waitingBytes = 0;
  /** Frames handled in this iteration. While it is above 0, the next iteration is scheduled. */
  private handled = 0;

  /** `congested` is called for each frame that has to wait. */
  constructor(handle: (source: Source, frame: Uint8Array) => void, congested?: () => void) {
    this.congested = congested;
    this.handle = handle;
  }

  add(source: Source, frame: Uint8Array): void {
    if (this.handled < framesPerIteration) return this.handleNow(source, frame);
    this.congested?.();
    this.waiting.push([source, frame]);
    this.waitingBytes += frame.length + overheadBytes;
    while (this.waitingBytes > waitingBytesMax) this.handleWaiting();
  }

  private handleNow(source: Source, frame: Uint8Array): void {
    if (this.handled++ === 0) setImmediate(() => this.nextIteration());
    this.handle(source, frame);
  }

  private nextIteration(): void {
    this.handled = 0;
    this.handleWaiting();
  }

  private handleWaiting(): void {
    for (const [source, frame] of this.waiting.splice(0, framesPerIteration)) {
      this.waitingBytes -= frame.length + overheadBytes;
      this.handleNow(source, frame);
    }
  }
}
