import { decodeUtf8, encodeUtf8, isNatural, presenceBytesMax } from '@kimberlite/base';
import { invalidOption } from '../driver/call-options.ts';
import { subscriber } from '../live/subscribe.ts';
import { callEach, listen, valueStore } from '../live/value-store.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import { onLeave } from '../watch/on-leave.ts';
import { ChannelFeed, type FeedItem } from './channel-feed.ts';
import type {
  ChannelMessage,
  ChannelSnapshot,
  PresenceEntry,
  PresenceSnapshot,
  SubscribeOptions,
  ChannelSubscription,
} from './channel-types.ts';
import type { FunctionCalls } from './function-calls.ts';
import { encodeInput } from './results.ts';
import { decodeValue } from './values.ts';

/** The messages that wait for one loop, above which the subscription pauses until the loop has caught up. */
const waitingMax = 10_000;

export const noMessages: ChannelSnapshot<never> = { status: 'loading', messages: [], gaps: 0, error: undefined };
export const nobody: PresenceSnapshot<never> = { status: 'loading', present: [], error: undefined };

const gapText = "Some of the channel's messages were missed. Read the current state, and subscribe again.";

/** Messages in order. Null stands for a gap. */
type Items = readonly (ChannelMessage | null)[];

/** What a subscription needs of its client. */
export interface SubscriptionOwner {
  /** Runs `show` once the live results that have arrived so far are shown. */
  readonly whenShown: (show: () => void) => void;
  readonly closed?: () => void;
}

/** A subscription, and how its client moves it to another login. */
export interface Subscribed {
  readonly subscription: ChannelSubscription;
  /** Continues with these calls, or waits without any. */
  readonly use: (calls: FunctionCalls | undefined) => void;
  /** Hides all that it has received. With `forgets`, it also starts anew at the present, as for another user. */
  readonly hide: (forgets: boolean) => void;
}

/** A message that a client has sent is plain JSON, in which a member named `$` is no tag. */
function valueOf(tagged: unknown): unknown {
  try {
    return decodeValue(JSON.stringify(tagged));
  } catch {
    return tagged;
  }
}

function checkOptions({ from = 0, keep = 0, signal: _signal, ...others }: SubscribeOptions): void {
  const [unknown] = Object.keys(others);
  if (unknown) throw new KimberliteError(invalidOption(`${unknown}: is not an option; use from, keep or signal`));
  if (!isNatural(from) || !isNatural(keep))
    throw new KimberliteError(invalidOption('from and keep: must be integers of at least 0'));
}

/** Creates a subscription, which starts with the first `use`. */
export function subscribe(
  name: string,
  input: string,
  options: SubscribeOptions | undefined = {},
  owner: SubscriptionOwner,
): Subscribed {
  checkOptions(options);
  const { keep = 100, signal } = options;
  const store = valueStore<ChannelSnapshot>(noMessages);
  const presence = valueStore<PresenceSnapshot>(nobody);
  const listeners = new Set<(message: unknown, details: ChannelMessage) => void>();
  /** Each loop's function that takes messages and gaps, and learns of the end. */
  const loops = new Set<(items: Items) => void>();
  /** What has arrived before any loop or listener, for the first loop. */
  let early: Items | undefined = [];
  let entries = new Map<string, PresenceEntry>();
  let self: string | undefined;
  let calls: FunctionCalls | undefined;
  /** The snapshot to restore if the next login is the same user's. */
  let hidden: ChannelSnapshot | undefined;
  /** Counts the changes of user, so that one user's messages are not shown to the next. */
  let users = 0;
  let ended: KimberliteError | undefined;
  let isClosed = false;
  let slowLoops = 0;

  function show(items: readonly FeedItem[]): void {
    let index = 0;
    const all = items.map((item, i): ChannelMessage | null => {
      if (item === null) return null;
      const [position, timestamp, tagged] = item;
      index = items[i - 1]?.[0] === position ? index + 1 : 0;
      return { message: valueOf(tagged), id: `${position}-${index}`, position, timestamp };
    });
    const added = all.filter((each) => each !== null);
    const { messages, gaps } = hidden ?? store.getSnapshot();
    const next = {
      status: 'ready',
      error: undefined,
      messages: added.length > 0 && keep > 0 ? messages.concat(added).slice(-keep) : messages,
      gaps: gaps + all.length - added.length,
    } as const;
    early &&= early[0] === null || early.length > waitingMax ? [null] : early.concat(all);
    callEach(loops, all);
    if (hidden) hidden = next;
    else store.set(next);
    if (presence.getSnapshot().status === 'failed') presence.set({ status: 'ready', error: undefined });
    for (const each of added) if (!isClosed) callEach(listeners, each.message, each);
  }

  const later = (work: () => void): void => {
    const user = users;
    owner.whenShown(() => user === users && !isClosed && work());
  };

  const feed = new ChannelFeed(name, input, options.from, {
    batch: (items) => later(() => show(items)),
    failed: (error, isFinal) =>
      later(() => {
        if (isFinal) ended = error;
        store.set({ status: 'failed', error });
        presence.set({ status: 'failed', error, ...(isFinal && { present: [] }) });
        callEach(loops, []);
      }),
    presence: ({ body, self: own, problem }) => {
      const before = entries;
      const changes: readonly (readonly [string, string?, unknown?])[] = JSON.parse(
        String(decodeUtf8(body, 0, body.length)),
      );
      if (own) [self, entries] = [own, new Map()];
      for (const [id, user, tagged] of changes) {
        const value = valueOf(tagged);
        const old = before.get(id);
        if (user === undefined) entries.delete(id);
        else if (own && old && encodeInput(old.value) === encodeInput(value)) entries.set(id, old);
        else entries.set(id, { id, user, value, isSelf: id === self });
      }
      const { present, error } = presence.getSnapshot();
      const next = [...entries.values()];
      const refused = error?.message === problem ? error : undefined;
      presence.set({
        status: 'ready',
        present: next.length === present.length && next.every((entry, i) => entry === present[i]) ? present : next,
        error: problem ? (refused ?? new KimberliteError(invalidOption(problem))) : undefined,
      });
    },
  });

  function run(): void {
    if (calls && !isClosed && !ended && slowLoops === 0) feed.start(calls);
    else feed.stop();
  }

  function close(): void {
    if (isClosed) return;
    isClosed = true;
    feed.stop();
    signal?.removeEventListener('abort', close);
    owner.closed?.();
    const error = (ended ??= new KimberliteError(failure('Closed', 'not-applied', 'The subscription was closed.')));
    store.set({ status: 'failed', error });
    presence.set({ status: 'failed', error, present: [] });
    callEach(loops, []);
  }

  function iterate(): AsyncGenerator<ChannelMessage, undefined> {
    let waiting: Items = early ?? store.getSnapshot().messages;
    let user = users;
    early = undefined;
    let isSlow = false;
    let wake = (): void => {};
    const setSlow = (is: boolean): void => {
      if (is === isSlow) return;
      isSlow = is;
      slowLoops += is ? 1 : -1;
      run();
    };
    const stop = listen(loops, (items) => {
      waiting = user === users ? waiting.concat(items) : items;
      user = users;
      if (waiting.length > waitingMax) setSlow(true);
      wake();
    });
    async function* items(): AsyncGenerator<ChannelMessage, undefined> {
      try {
        while (waiting.length > 0 || !ended) {
          const [taken, takenFor] = [waiting, users];
          waiting = [];
          for (const item of taken) {
            if (item === null) throw new KimberliteError(failure('Resync', 'not-applied', gapText));
            if (!isClosed && takenFor === users) yield item;
          }
          if (waiting.length > 0 || ended) continue;
          setSlow(false);
          await new Promise<void>((resolve) => (wake = resolve));
        }
        if (ended.code !== 'Closed') throw ended;
      } finally {
        stop();
        close();
      }
    }
    return onLeave(items(), close);
  }

  const subscription: ChannelSubscription = {
    subscribe: subscriber((listener) => {
      early = undefined;
      return store.subscribe(listener);
    }, store.getSnapshot),
    getSnapshot: store.getSnapshot,
    presence: { subscribe: presence.subscribe, getSnapshot: presence.getSnapshot },
    onMessage: (listener) => {
      early = undefined;
      return listen(listeners, listener);
    },
    setPresence: (value) => {
      const text = encodeInput(value);
      const { length } = encodeUtf8(text);
      const problem = `The presence value has ${length} bytes as JSON, but the limit is ${presenceBytesMax}.`;
      if (length > presenceBytesMax) throw new KimberliteError(failure('RequestTooLarge', 'not-applied', problem));
      feed.setPresence(text || null);
    },
    ready: () =>
      new Promise((resolve, reject) => {
        const check = (): void => {
          const { status, error } = store.getSnapshot();
          if (status === 'loading') return;
          stop();
          if (error) reject(error);
          else resolve();
        };
        const stop = store.subscribe(check);
        check();
      }),
    close,
    [Symbol.dispose]: close,
    [Symbol.asyncIterator]: iterate,
  };
  signal?.addEventListener('abort', close);
  if (signal?.aborted) close();
  return {
    subscription,
    use: (next) => {
      calls = next;
      if (next && hidden) {
        store.set(hidden);
        hidden = undefined;
      }
      // Another token may be allowed where the last one was not.
      if (!isClosed) ended = undefined;
      run();
    },
    hide: (forgets) => {
      hidden = forgets ? undefined : (hidden ?? store.getSnapshot());
      if (forgets) {
        users += 1;
        early &&= [];
        feed.reset();
        callEach(loops, []);
      }
      store.set(noMessages);
      presence.set(nobody);
    },
  };
}
