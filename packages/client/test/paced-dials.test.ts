import { expect, it, vi } from 'vitest';
import { paceTlsDials } from '../src/transport/paced-dials.ts';

it('runs 32 TLS dials per endpoint at once, then the newest that is still wanted', async () => {
  const started = [];
  const { dial, isDialQueued } = paceTlsDials((_endpoint, listener, id) => {
    started.push({ listener, id });
    return {};
  });
  const listener = { onOpen: vi.fn(), onFrame: vi.fn(), onClose: vi.fn() };
  const sockets = Array.from({ length: 40 }, (_, id) => dial('wss://a', listener, id));
  expect(started).toHaveLength(32);
  await sockets[39].close();
  expect(isDialQueued('wss://a')).toBe(false);
  started[0].listener.onOpen();
  expect([isDialQueued('wss://a'), isDialQueued('wss://b')]).toEqual([true, false]);
  started[0].listener.onClose('frees no second slot');
  started[1].listener.onClose('refused');
  dial('wss://b', listener, 'b');
  expect(started.slice(32).map(({ id }) => id)).toEqual([38, 37, 'b']);
  expect(listener.onOpen).toHaveBeenCalledOnce();
  expect(listener.onClose).toHaveBeenCalledTimes(3);
});
