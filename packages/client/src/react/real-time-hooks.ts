import { useCallback, useEffect, useInsertionEffect, useMemo, useRef, useState, useSyncExternalStore } from 'react';
import type { FunctionsClient, Store } from '../app/client-types.ts';
import { keyOf } from '../app/query-key.ts';
import type { ChannelMessage, ChannelSubscription } from '../functions/function-types.ts';
import { nobody, noMessages } from '../functions/subscription.ts';
import { KimberliteError } from '../session/failure.ts';
import { skip } from './hook-types.ts';
import { findChannel, holdChannel, offerPresence } from './shared-channels.ts';

/** The delay before a clock that could not be read is tried again. */
const clockRetryMs = 2_000;

/** Follows a store of a channel. The server and a page without a client show `initial`. */
function useChannelStore<T>(
  client: FunctionsClient | undefined,
  name: string,
  input: unknown,
  storeOf: (subscription: ChannelSubscription) => Store<T>,
  initial: T,
): [T, string] {
  const key = keyOf([name, input]);
  const subscribe = useCallback(
    (changed: () => void) => {
      if (!client) return () => {};
      const [{ subscription }, release] = holdChannel(client, name, input);
      const stop = storeOf(subscription).subscribe(changed);
      return () => {
        stop();
        release();
      };
    },
    [client, key],
  );
  const read = (): T => {
    const shared = findChannel(client, key);
    return shared ? storeOf(shared.subscription).getSnapshot() : initial;
  };
  return [useSyncExternalStore(subscribe, read, () => initial), key];
}

/** `useProvidedClient` returns no client for the input `skip`. */
export function realTimeHooks(useProvidedClient: (input?: unknown) => FunctionsClient | undefined) {
  function useChannel(name: string, given?: unknown, onMessage?: (message: unknown, details: ChannelMessage) => void) {
    const client = useProvidedClient(given);
    const input = given === skip ? undefined : given;
    const [snapshot, key] = useChannelStore(client, name, input, (subscription) => subscription, noMessages);
    const latest = useRef(onMessage);
    useInsertionEffect(() => {
      latest.current = onMessage;
    });
    useEffect(
      () => findChannel(client, key)?.subscription.onMessage((...args) => latest.current?.(...args)),
      [client, key],
    );
    return snapshot;
  }

  function usePresence(name: string, given?: unknown, value?: unknown) {
    const client = useProvidedClient(given);
    const input = given === skip ? undefined : given;
    const [snapshot, key] = useChannelStore(client, name, input, ({ presence }) => presence, nobody);
    const component = useRef(null);
    const [refusal, setRefusal] = useState<KimberliteError>();
    const setPresence = useCallback(
      (next: unknown): void => {
        const shared = findChannel(client, key);
        try {
          if (shared) offerPresence(shared, component, next);
          setRefusal(undefined);
        } catch (error) {
          // The value may hold what a user has typed, which must not unmount the page.
          if (!(error instanceof KimberliteError)) throw error;
          setRefusal((last) => last ?? error);
        }
      },
      [client, key],
    );
    useEffect(() => () => setPresence(undefined), [setPresence]);
    useEffect(() => setPresence(value), [setPresence, keyOf(['', [value]])]);
    // A subscription forgets its value when the user changes, and then loads again.
    useEffect(() => (value === undefined ? undefined : setPresence(value)), [snapshot.status]);
    return useMemo(
      () => ({ ...snapshot, error: snapshot.error ?? refusal, setPresence }),
      [snapshot, refusal, setPresence],
    );
  }

  function useClock(everyMs = 1_000): Date | undefined {
    const client = useProvidedClient();
    const [now, setNow] = useState<Date>();
    useEffect(() => {
      let timer: ReturnType<typeof setTimeout> | undefined;
      let isStopped = false;
      const tick = async (): Promise<void> => {
        const time = await client?.clock().then(
          (clock) => clock.now(),
          () => undefined,
        );
        if (isStopped || !client) return;
        if (time) setNow(time);
        // Tick at multiples of the interval, so that every device's countdown changes at the same moment.
        timer = setTimeout(tick, time ? everyMs - (time.getTime() % everyMs) : clockRetryMs);
      };
      void tick();
      return () => {
        isStopped = true;
        clearTimeout(timer);
      };
    }, [client, everyMs]);
    return now;
  }

  return { useChannel, usePresence, useClock };
}
