import type { FunctionsClient } from '../app/client-types.ts';
import { keyOf } from '../app/query-key.ts';
import type { ChannelSubscription } from '../functions/function-types.ts';

/** A subscription that the components of one client share, so that a page is present in a channel once. */
export interface SharedChannel {
  readonly subscription: ChannelSubscription;
  users: number;
  /** The presence value of each component that sets one. That of the latest to change it is used. */
  readonly values: Map<object, unknown>;
}

const byClient = new WeakMap<FunctionsClient, Map<string, SharedChannel>>();

/** Undefined while no component uses the channel. */
export const findChannel = (client: FunctionsClient | undefined, key: string): SharedChannel | undefined =>
  client && byClient.get(client)?.get(key);

/** Subscribes unless another component has, and returns the channel with a function that gives it up. */
export function holdChannel(client: FunctionsClient, name: string, input: unknown): [SharedChannel, () => void] {
  const key = keyOf([name, input]);
  const channels = byClient.get(client) ?? new Map<string, SharedChannel>();
  const shared = channels.get(key) ?? {
    subscription: client.api[name]?.subscribe(input) as ChannelSubscription,
    users: 0,
    values: new Map(),
  };
  byClient.set(client, channels.set(key, shared));
  shared.users += 1;
  const release = (): void => {
    shared.users -= 1;
    // Close it only after a microtask. React unsubscribes and subscribes again in one step, which must not restart it.
    queueMicrotask(() => {
      if (shared.users === 0 && channels.get(key) === shared && channels.delete(key)) shared.subscription.close();
    });
  };
  return [shared, release];
}

/** Sets one component's presence value, or removes it with undefined. */
export function offerPresence({ subscription, values }: SharedChannel, component: object, value: unknown): void {
  if (value !== undefined) subscription.setPresence(value);
  const hadValue = values.delete(component);
  if (value !== undefined) values.set(component, value);
  // Wait for a microtask here too, so that a component that sets its value again does not leave in between.
  else if (hadValue) queueMicrotask(() => subscription.setPresence([...values.values()].at(-1)));
}
