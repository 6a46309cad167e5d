import { errorMessage } from '@kimberlite/base/internal';
import type { Message, Subscription } from '@kimberlite/client';

/** A message of a channel, with its number among those of its position. */
export interface Numbered {
  readonly position: number;
  readonly index: number;
  /** The message's JSON, with tags for dates and bytes. */
  readonly text: string;
}

/** What has committed to a channel after one subscription's start. */
export interface Committed {
  /** The subscription's check removes those that it has judged. */
  readonly messages: Numbered[];
  /** Every message up to this position has been added. */
  readonly through: number;
  /** Why no more are added, or null. */
  readonly error: string | null;
  close(): void;
}

/** Reads one topic or inbox with a plain watch, for all subscriptions that are compared with it. */
export class MessageFeed {
  through: number;
  error: string | null = null;
  private readonly watch: Subscription;
  private readonly readers = new Map<Numbered[], number>();
  private readonly ended: () => void;

  /** `watch` starts after `from`. `ended` is called once the feed has no readers, or has failed. */
  constructor(watch: Subscription, from: number, ended: () => void) {
    this.watch = watch;
    this.through = from;
    this.ended = ended;
    this.follow().catch((error: unknown) => {
      this.error = errorMessage(error);
      ended();
    });
  }

  /** The messages after a position, which must be at least `through`. */
  read(after: number): Committed {
    const messages: Numbered[] = [];
    const [through, error] = [(): number => this.through, (): string | null => this.error];
    this.readers.set(messages, after);
    return {
      messages,
      get through() {
        return through();
      },
      get error() {
        return error();
      },
      close: () => {
        if (!this.readers.delete(messages) || this.readers.size > 0) return;
        this.watch.close();
        this.ended();
      },
    };
  }

  private async follow(): Promise<void> {
    for await (const { position, changes } of this.watch.batches()) {
      const added = numbered(changes);
      for (const [messages, after] of this.readers)
        for (const message of added) if (message.position > after) messages.push(message);
      this.through = position;
    }
  }
}

function numbered(messages: readonly Message[]): Numbered[] {
  let index = 0;
  return messages.map(({ position, message }, i) => {
    index = messages[i - 1]?.position === position ? index + 1 : 0;
    return { position, index, text: JSON.stringify(message) };
  });
}
