import { assert, type ClusterId, seedRandom } from '@kimberlite/base';
import { createClientCodec, type MemberAddress, type WatchedChange } from '@kimberlite/wire/client';
import type { Access } from '../access/access.ts';
import type { CallFailure } from '../session/failure.ts';
import type { ClientTiming } from '../session/limits.ts';
import type { FeatureFinder } from '../session/missing-feature.ts';
import { Watches } from '../session/watch-session.ts';
import type { WatchId, WatchInput, WatchOutput } from '../session/watch-types.ts';
import { randomClientId } from '../transport/random-client-id.ts';
import { Sockets } from '../transport/sockets.ts';
import { Ticker } from '../transport/ticker.ts';

/** Receives the events of one watch. */
export interface WatchListener {
  readonly changes: (changes: readonly WatchedChange[], through: number) => void;
  /** If given, the watch reports no progress, and calls this when its table's definition may have changed. */
  readonly altered: (() => void) | undefined;
  readonly failed: (why: CallFailure) => void;
  /** The client was closed. */
  readonly closed: () => void;
}

export interface WatchDriverOptions {
  readonly access: Access;
  readonly endpoints: readonly string[];
  /** The endpoint that the client's calls use. */
  readonly reached: string | null;
  readonly cluster: ClusterId | null;
  /** The current members, as the call session knows them. */
  readonly members: () => readonly MemberAddress[];
  readonly timing: Partial<ClientTiming>;
  readonly finder: FeatureFinder;
}

/** Runs a watch session with a socket and a timer. The session makes all protocol decisions. */
export class WatchDriver {
  readonly #session: Watches;
  readonly #members: WatchDriverOptions['members'];
  readonly #sockets: Sockets;
  readonly #listeners = new Map<WatchId, WatchListener>();
  #nextWatch = 1;
  readonly #ticker: Ticker;
  #isClosed = false;

  constructor({ access, endpoints, reached, cluster, members, timing, finder }: WatchDriverOptions) {
    this.#members = members;
    const { platform, tokens, requiresTls } = access;
    const { crc32 } = platform;
    const [seed] = crypto.getRandomValues(new Uint32Array(1));
    assert(seed !== undefined, 'getRandomValues returns a seed');
    const codec = createClientCodec({ crc32 });
    const random = seedRandom(seed);
    this.#session = new Watches(
      {
        endpoints,
        client: randomClientId(),
        codec,
        random,
        cluster,
        timing,
        reached,
        forwarding: true,
        nearest: true,
        credentials: tokens,
        requiresTls,
      },
      finder,
    );
    tokens.subscribe(() => this.#input({ type: 'tick' }));
    this.#sockets = new Sockets(platform, (input) => this.#input(input));
    this.#ticker = new Ticker(platform.defer, () => this.#input({ type: 'tick' }));
  }

  /** Keeps Vue from proxying it, as for `Driver`. */
  get [Symbol.toStringTag](): string {
    return 'WatchDriver';
  }

  /** Opens a watch after a position, with a `body` from `encodeChangeFilter`. */
  open(body: Uint8Array, after: number, listener: WatchListener): WatchId {
    const watch = this.#nextWatch++;
    // The client was closed after the watch's first query was answered.
    if (this.#isClosed) {
      listener.closed();
      return watch;
    }
    this.#listeners.set(watch, listener);
    this.#input({
      type: 'watch',
      watch,
      body,
      after,
      members: this.#members(),
      isQuiet: listener.altered !== undefined,
    });
    return watch;
  }

  /** The consumer has taken a batch, which frees buffer capacity for another. */
  taken(watch: WatchId): void {
    this.#input({ type: 'taken', watch });
  }

  end(watch: WatchId): void {
    if (this.#listeners.delete(watch)) this.#input({ type: 'unwatch', watch });
  }

  async close(): Promise<void> {
    const listeners = [...this.#listeners.values()];
    this.#listeners.clear();
    this.#input({ type: 'close' });
    this.#isClosed = true;
    this.#ticker.stop();
    for (const listener of listeners) listener.closed();
    await this.#sockets.closed();
  }

  #input(input: WatchInput): void {
    if (this.#isClosed) return;
    for (const output of this.#session.step(input, performance.now())) this.#execute(output);
    if (input.type !== 'close') this.#ticker.set(this.#session.tickInMs());
  }

  #execute(output: WatchOutput): void {
    switch (output.type) {
      case 'changes': {
        const listener = this.#listeners.get(output.watch);
        return output.isAltered === true ? listener?.altered?.() : listener?.changes(output.changes, output.through);
      }
      case 'watch-failed': {
        const listener = this.#listeners.get(output.watch);
        this.#listeners.delete(output.watch);
        return listener?.failed(output.failure);
      }
      default:
        return this.#sockets.execute(output);
    }
  }
}
