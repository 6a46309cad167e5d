import { type RandomState, randomInt, randomPick } from '@kimberlite/base';

/** The offset of the message type in a peer frame, directly after the frame header. */
const messageTypeOffset = 16;
const framesPerTypeMax = 6;

interface Kept {
  readonly frames: Uint8Array[];
  seen: number;
}

/**
 * A sample of one link's frames, a few per message type, from the entire run. A replayed frame may therefore come from
 * an earlier view or an earlier incarnation of its sender.
 */
export class FrameArchive {
  private readonly kept = new Map<number, Kept>();

  add(random: RandomState, frame: Uint8Array): void {
    const type = frame[messageTypeOffset] ?? 0;
    let kept = this.kept.get(type);
    if (kept === undefined) {
      kept = { frames: [], seen: 0 };
      this.kept.set(type, kept);
    }
    kept.seen += 1;
    if (kept.frames.length < framesPerTypeMax) {
      kept.frames.push(frame);
      return;
    }
    // Reservoir sampling: every frame so far is equally likely to be kept.
    const at = randomInt(random, 0, kept.seen - 1);
    if (at < framesPerTypeMax) kept.frames[at] = frame;
  }

  /** Draws a frame, or null if none is kept. Every message type is equally likely, however rarely it is sent. */
  draw(random: RandomState): Uint8Array | null {
    if (this.kept.size === 0) return null;
    const { frames } = randomPick(random, [...this.kept.values()]);
    return randomPick(random, frames);
  }
}
