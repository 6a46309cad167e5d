import { vi } from 'vitest';
import { type Proxy, startProxy } from '../../../test/support/proxy.ts';
import type { Address } from '../src/network/address.ts';
import { livenessTickMs } from '../src/network/socket-limits.ts';
import { eventually } from './eventually.ts';

/** A TCP proxy that carries `bytes` towards `to` per liveness tick, and any amount back. */
export const slowLine = (to: Address, bytes: number): Promise<Proxy> =>
  startProxy({ to: to.port, limit: { bytes, everyMs: livenessTickMs } });

/**
 * Waits like `eventually`, while the time of a faked `setInterval` flies. Not a tick a look: what is sent arrives some turns
 * of the event loop later, and would seem late.
 */
export const ticksUntil = (what: string, condition: () => boolean): Promise<void> =>
  eventually(what, () => {
    vi.advanceTimersByTime(livenessTickMs / 10);
    return condition();
  });
