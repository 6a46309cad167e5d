import { setTimeout as sleep } from 'node:timers/promises';
import { type ChannelSubscription, KimberliteError, type SubscribeOptions } from '@kimberlite/client';
import { encodeInput } from '@kimberlite/client/internal';
import type { ChannelHistories } from './channel-history.ts';
import type { Drill, Reader } from './context.ts';
import { FollowedChannel } from './followed-channel.ts';

/** The most subscriptions that one user has open, which is more than a page needs. */
const openMax = 32;
/** How long to wait for the guard's first verdict, which equals the SDK's timeout for a call. */
const readyMsMax = 30_000;

/** How a user's attempt to subscribe is made and recorded. */
type Attempt = (work: (connection: Reader) => Promise<FollowedChannel>) => Promise<FollowedChannel>;

interface Opened {
  readonly ready: Promise<FollowedChannel>;
  followed?: FollowedChannel;
}

async function whenReady(subscription: ChannelSubscription, name: string): Promise<void> {
  const ended = new AbortController();
  const message = `the subscription to ${name} has got no answer`;
  const late = sleep(readyMsMax, undefined, { signal: ended.signal }).then(() => {
    throw new KimberliteError({ code: 'Timeout', message, retryable: true, outcome: 'not-applied' });
  });
  await Promise.race([subscription.ready(), late]).finally(() => ended.abort());
}

/** One user's subscriptions to channels. */
export class UserChannels {
  private readonly drill: Drill;
  private readonly histories: ChannelHistories;
  private readonly user: number;
  /** By name and parameters, with the least recently used first. */
  private readonly open = new Map<string, Opened>();
  private followed: FollowedChannel[] = [];

  constructor(drill: Drill, histories: ChannelHistories, user: number) {
    this.drill = drill;
    this.histories = histories;
    this.user = user;
  }

  /** The subscriptions that are open, or have messages left to judge. */
  unjudged(): readonly FollowedChannel[] {
    return (this.followed = this.followed.filter(({ isJudged }) => !isJudged));
  }

  /** Returns the user's open subscription with these parameters, or else opens one and waits for the guard's verdict. */
  async subscribe(
    name: string,
    given: unknown,
    options: SubscribeOptions | undefined,
    attempt: Attempt,
  ): Promise<ChannelSubscription> {
    const key = `${name} ${encodeInput(given)}`;
    const input = structuredClone(given);
    const earlier = this.open.get(key);
    const opened: Opened =
      earlier === undefined || earlier.followed?.hasEnded === true
        ? { ready: attempt((connection) => this.start(connection, name, input, options)) }
        : earlier;
    this.open.delete(key);
    this.open.set(key, opened);
    for (const [oldest, { followed }] of this.open) {
      if (this.open.size <= openMax) break;
      if (followed !== undefined && this.open.delete(oldest)) followed.subscription.close();
    }
    try {
      opened.followed = await opened.ready;
      return opened.followed.subscription;
    } catch (error) {
      if (this.open.get(key) === opened) this.open.delete(key);
      throw error;
    }
  }

  /** Ends the subscriptions, because the user signs in or out. */
  close(): void {
    for (const { subscription } of this.followed) subscription.close();
    this.open.clear();
  }

  private async start(
    connection: Reader,
    name: string,
    input: unknown,
    options: SubscribeOptions | undefined,
  ): Promise<FollowedChannel> {
    const channel = connection.client.tenant(connection.tenantId).functions()[name];
    if (channel?.subscribe === undefined) throw new TypeError(`"${name}" is not a valid name for a channel`);
    const history = await this.histories.open(connection, name, input, options?.from);
    let followed: FollowedChannel | undefined;
    try {
      const subscription = channel.subscribe(input, options);
      followed = new FollowedChannel(this.drill, { user: this.user, name, input, subscription, history });
      this.followed.push(followed);
      await whenReady(subscription, name);
      followed.startedBy(options?.from ?? (await history.position()));
      return followed;
    } catch (error) {
      if (followed === undefined) history.committed.close();
      else followed.subscription.close();
      throw error;
    }
  }
}
