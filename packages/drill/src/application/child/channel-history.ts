// Asks the cluster what a subscriber should receive. The built-in query `_channel` stands in for the application's module,
// which the drill does not have.
import { isDeepStrictEqual } from 'node:util';
import { encodeInput } from '@kimberlite/client/internal';
import { type Reader, readPresent } from './context.ts';
import { type Committed, MessageFeed } from './message-feed.ts';

/** The most positions in one call of `_channel`. */
const positionsMax = 64;

/** What one subscription is compared with. */
export interface ChannelHistory {
  /** The subscription starts at this position or later. */
  readonly after: number;
  readonly committed: Committed;
  position(): Promise<number>;
  /** For each position, whether the guard allows the subscriber on the rows of that time. */
  allows(positions: readonly number[]): Promise<readonly boolean[]>;
  /** Whether the subscriber's token now has other claims, on which the guard may decide differently. */
  hasOtherClaims(): Promise<boolean>;
}

interface Description {
  readonly address: { readonly topic: string } | { readonly inbox: string };
  readonly caller: { readonly claims: string | null };
  readonly position: number;
}

function ask<T>({ client, tenantId }: Reader, input: object): Promise<T> {
  return client.tenant(tenantId).functions()['_channel']?.(input) as Promise<T>;
}

/** The claims without those that each renewal changes. */
const lastingClaims = ({ caller }: Description): unknown => ({
  ...JSON.parse(caller.claims ?? '{}'),
  ...{ iat: 0, nbf: 0, exp: 0, jti: 0 },
});

/** The histories of a tenant's channels, as an admin reads them. */
export class ChannelHistories {
  private readonly admin: Reader;
  private readonly feeds = new Map<string, MessageFeed>();

  constructor(admin: Reader) {
    this.admin = admin;
  }

  /** Call it just before `user` subscribes. `from` is the subscription's option. */
  async open(user: Reader, name: string, parameters: unknown, from: number | undefined): Promise<ChannelHistory> {
    const { admin } = this;
    const channel = { name, input: encodeInput(parameters) };
    const first = await ask<Description>(user, channel);
    const { address, caller, position } = first;
    const feed = from === undefined ? this.shared(address, position) : this.follow(address, Math.min(from, position));
    const after = from === undefined ? Math.max(position, feed.through) : feed.through;
    return {
      after,
      committed: feed.read(after),
      position: async () => (await readPresent(admin)).position,
      allows: async (all) => {
        const allowed: boolean[] = [];
        for (let start = 0; start < all.length; start += positionsMax) {
          const positions = all.slice(start, start + positionsMax);
          allowed.push(...(await ask<boolean[]>(admin, { ...channel, past: { caller, positions } })));
        }
        return allowed;
      },
      hasOtherClaims: () =>
        ask<Description>(user, channel).then(
          (now) => !isDeepStrictEqual(lastingClaims(now), lastingClaims(first)),
          () => false,
        ),
    };
  }

  private shared(address: Description['address'], from: number): MessageFeed {
    const key = JSON.stringify(address);
    const feed: MessageFeed =
      this.feeds.get(key) ?? this.follow(address, from, () => this.feeds.get(key) === feed && this.feeds.delete(key));
    this.feeds.set(key, feed);
    return feed;
  }

  private follow(address: Description['address'], from: number, ended = (): unknown => undefined): MessageFeed {
    const tenant = this.admin.client.tenant(this.admin.tenantId);
    const watch =
      'topic' in address ? tenant.subscribe(address.topic, { from }) : tenant.inbox(address.inbox, { from });
    return new MessageFeed(watch, from, ended);
  }
}
