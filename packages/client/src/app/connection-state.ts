import { subscriber } from '../live/subscribe.ts';
import { inBackground, type Timer } from '../transport/timers.ts';
import type { ConnectionState, Store } from './client-types.ts';
import type { Logins } from './logins.ts';

/**
 * How often the connection state is polled while it has subscribers. Polling spares the sessions from having to report
 * changes.
 */
const pollMs = 100;
/**
 * How long the connection may be down before the status is `offline`. A failover or a new token interrupts it for less.
 */
const graceMs = 2_000;

export function connectionState(logins: Logins, isClosed: () => boolean): Store<ConnectionState> {
  let state: ConnectionState = { status: 'connecting', pending: 0 };
  let connectedMs = performance.now();

  function getSnapshot(): ConnectionState {
    const { calls, tokens } = logins.current;
    const nowMs = performance.now();
    let { status } = state;
    if (isClosed()) status = 'closed';
    else if (tokens.problem !== null && (tokens.isSignedOut || !tokens.isProblemTemporary()))
      status = 'unauthenticated';
    else if (calls.driver.isConnected(calls.tenantId)) [status, connectedMs] = ['connected', nowMs];
    else if (nowMs - connectedMs > graceMs && status !== 'unauthenticated') status = 'offline';
    const pending = logins.all().reduce((sum, login) => sum + login.pending, 0);
    if (status !== state.status || pending !== state.pending) state = { status, pending };
    return state;
  }

  function subscribe(listener: () => void): () => void {
    let seen = getSnapshot();
    let timer: Timer;
    const poll = (): void => {
      if (!isClosed() || seen.pending > 0) timer = inBackground(poll, pollMs);
      const last = seen;
      seen = getSnapshot();
      if (seen !== last) listener();
    };
    timer = inBackground(poll, pollMs);
    return () => clearTimeout(timer);
  }

  return { subscribe: subscriber(subscribe, getSnapshot), getSnapshot };
}
