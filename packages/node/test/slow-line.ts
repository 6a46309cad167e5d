import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { vi } from 'vitest';
import type { Address } from '../src/network/address.ts';
import { livenessTickMs } from '../src/network/socket-limits.ts';
import { eventually } from './eventually.ts';

/**
 * A TCP proxy that carries so many bytes towards `to` in the time in which nodes look after their connections once, and any
 * number back.
 */
export async function slowLine(to: Address, bytesPerTick: number): Promise<{ at: Address; close: () => void }> {
  const server = createServer((near) => {
    const far = connect(to.port, to.host);
    let waiting = Buffer.alloc(0);
    near.on('data', (more) => {
      waiting = Buffer.concat([waiting, more]);
    });
    const timer = setInterval(() => {
      far.write(waiting.subarray(0, bytesPerTick));
      waiting = waiting.subarray(bytesPerTick);
    }, livenessTickMs);
    far.pipe(near);
    const end = (): void => {
      clearInterval(timer);
      for (const socket of [near, far]) socket.destroy();
    };
    for (const socket of [near, far]) socket.on('error', end).on('close', end);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = server.address();
  const port = address !== null && typeof address === 'object' ? address.port : 0;
  return { at: { host: '127.0.0.1', port }, close: () => server.close() };
}

/**
 * Waits like `eventually`, while the time of a faked `setInterval` flies. Not a tick a look: what is sent arrives some turns
 * of the event loop later, and would seem late.
 */
export const ticksUntil = (what: string, condition: () => boolean): Promise<void> =>
  eventually(what, () => {
    vi.advanceTimersByTime(livenessTickMs / 10);
    return condition();
  });
