import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { err, ok, socketLookup } from '@kimberlite/base';
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Address } from '../src/config/address.ts';
import {
  distrustMs,
  ExitProbe,
  type ExitProbeOptions,
  interruptionMaxMs,
  probeDelayMs,
} from '../src/peers/exit-probe.ts';
import { refusingPort } from './refusing-port.ts';

const refusing = await refusingPort();
const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(server, 'listening');
const accepting: Address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
afterAll(() => {
  refusing.release();
  server.close();
});
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

type Resolve = ExitProbeOptions['names']['resolve'];

function probeOf(addresses: readonly Address[], resolveName: Resolve = (_host, done) => done(ok({}))) {
  const [resolve, exited] = [vi.fn(resolveName), vi.fn()];
  return { probe: new ExitProbe({ names: { resolve }, addresses: () => addresses, exited }), resolve, exited };
}

/** Runs due probes, and waits for a later one that must report. By then the earlier ones have ended. */
async function finishProbes(): Promise<void> {
  vi.advanceTimersByTime(probeDelayMs);
  const { probe, exited } = probeOf([refusing.at]);
  probe.disconnected();
  vi.advanceTimersByTime(probeDelayMs);
  await new Promise((resolve) => exited.mockImplementation(resolve));
  for (let i = 0; i < 5; i++) await nextIteration();
}

it('reports once when the port refuses, and not before the delay', async () => {
  const { probe, resolve, exited } = probeOf([refusing.at]);
  probe.disconnected();
  vi.advanceTimersByTime(probeDelayMs - 1);
  expect(resolve).not.toHaveBeenCalled();
  await finishProbes();
  await finishProbes();
  expect(exited).toHaveBeenCalledTimes(1);
});

it('reports when every address of a name refuses', async () => {
  const twice = [
    { address: '127.0.0.1', family: 4 },
    { address: '::ffff:127.0.0.1', family: 6 },
  ];
  const lookup = socketLookup((_host, answer) => process.nextTick(answer, null, twice));
  const { probe, exited } = probeOf([{ host: 'peer', port: refusing.at.port }], (_host, done) => done(ok({ lookup })));
  probe.disconnected();
  vi.advanceTimersByTime(probeDelayMs);
  await new Promise((resolve) => exited.mockImplementation(resolve));
  expect(exited).toHaveBeenCalledTimes(1);
});

it.each<[string, readonly Address[], Resolve?]>([
  ['a proxy accepts and closes', [accepting]],
  ['only one of two addresses refuses', [refusing.at, accepting]],
  ['no address is known', []],
  ['the name does not resolve', [refusing.at], (_host, done) => done(err('no such name'))],
])('reports nothing when %s', async (_, addresses, resolveName) => {
  const { probe, exited } = probeOf(addresses, resolveName);
  probe.disconnected();
  await finishProbes();
  expect(exited).not.toHaveBeenCalled();
});

it.each([0, probeDelayMs])('reports nothing when the connection is back after %i ms', async (afterMs) => {
  const { probe, exited } = probeOf([refusing.at]);
  probe.disconnected();
  vi.advanceTimersByTime(afterMs);
  probe.connected();
  await finishProbes();
  expect(exited).not.toHaveBeenCalled();
});

it.each([
  ['an interruption', interruptionMaxMs - 1, distrustMs - 1, 0],
  ['an interruption long ago', interruptionMaxMs - 1, distrustMs, 1],
  ['a restart', interruptionMaxMs, 0, 1],
])('after %s (down %i ms, then up %i ms) it makes %i reports', async (_, downMs, upMs, reports) => {
  const { probe, exited } = probeOf([refusing.at]);
  probe.disconnected();
  vi.advanceTimersByTime(downMs);
  probe.connected();
  vi.advanceTimersByTime(upMs);
  probe.disconnected();
  await finishProbes();
  expect(exited).toHaveBeenCalledTimes(reports);
});
