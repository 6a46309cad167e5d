import { vi } from 'vitest';
import { type Proxy, startProxy } from '../../../test/support/proxy.ts';
import type { Address } from '../src/config/address.ts';
import { livenessTickMs } from '../src/network/socket-limits.ts';
import { eventually } from './eventually.ts';

/** A TCP proxy that carries `bytes` towards `to` per liveness tick, and any amount back. */
export const slowProxy = (to: Address, bytes: number): Promise<Proxy> =>
  startProxy({ to: to.port, limit: { bytes, everyMs: livenessTickMs } });

/**
 * Waits like `eventually`, advancing a faked `setInterval` by a tenth of a tick per poll. With whole ticks, data that
 * takes a few event-loop iterations to arrive would seem late.
 */
export const ticksUntil = (what: string, condition: () => boolean): Promise<void> =>
  eventually(what, () => {
    vi.advanceTimersByTime(livenessTickMs / 10);
    return condition();
  });
