import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { AuthoritySource } from '../src/transport/authority-source.ts';
import { LostTrustWarning } from '../src/transport/tls-advice.ts';

const pem = (name) => `-----BEGIN CERTIFICATE-----${name}`;
beforeEach(() => vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function setUp(read) {
  const dialled = [];
  const closed = [];
  const dial = new AuthoritySource(read).dialling((_endpoint, listener, ca) => {
    dialled.push(ca);
    listener.onClose('refused');
  });
  return { dialled, closed, dial: () => dial('wss://node', { onClose: (reason) => closed.push(reason) }) };
}

it('calls the function once for a burst of dials, and again for later ones', async () => {
  const read = vi
    .fn()
    .mockResolvedValueOnce(Buffer.from(pem('old')))
    .mockReturnValue(pem('new'));
  const { dial, dialled } = setUp(read);
  for (const count of [2, 1]) {
    for (let i = 0; i < count; i++) dial();
    await vi.advanceTimersByTimeAsync(1001);
  }
  expect(dialled).toEqual([pem('old'), pem('old'), pem('new')]);
  expect(read).toHaveBeenCalledTimes(2);
});

const failures = [
  [() => Promise.reject(new Error('ENOENT')), 'function failed: ENOENT'],
  [() => 'ca.pem', 'not its path'],
  [() => undefined, 'not a certificate'],
  [() => new Promise(() => {}), 'tls.ca function'],
];

it.each(failures)('keeps the previous CA after failure %#', async (fail, reason) => {
  const { dial, dialled, closed } = setUp(vi.fn(fail).mockReturnValueOnce(pem('old')));
  for (let i = 0; i < 2; i++) {
    dial();
    await vi.advanceTimersByTimeAsync(1001);
  }
  expect(dialled).toEqual([pem('old'), pem('old')]);
  expect(closed[1]).toContain(reason);
});

it.each(failures)("does not fall back to the system's CAs after failure %#", async (fail, reason) => {
  const { dial, dialled, closed } = setUp(fail);
  dial();
  await vi.advanceTimersByTimeAsync(10_001);
  expect(dialled).toEqual([]);
  expect(closed).toEqual([expect.stringContaining(reason)]);
});

it('does not dial for a socket that was closed while it waited', async () => {
  const { dial, dialled, closed } = setUp(() => pem('a'));
  await dial().close();
  await vi.advanceTimersByTimeAsync(1001);
  expect([dialled.length, closed.length]).toEqual([0, 1]);
});

it('warns once when a trusted node presents a refused certificate', () => {
  const emit = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const error = (code) => Object.assign(new Error('no'), { code });
  const warning = new LostTrustWarning();
  warning.opened('wss://a:1');
  warning.failed('wss://a:1', error('ECONNREFUSED'));
  for (const host of ['b', 'a', 'a']) warning.failed(`wss://${host}:1`, error('UNABLE_TO_VERIFY_LEAF_SIGNATURE'));
  expect(emit.mock.calls).toEqual([[expect.stringMatching(/a:1.*CA/), { code: 'KIMBERLITE_CERTIFICATE_REFUSED' }]]);
});
