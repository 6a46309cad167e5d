import { once } from 'node:events';
import { Duplex } from 'node:stream';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { Owner } from '../../app-runtime/src/containment/application-code.ts';
import { Refusals } from '../../app-runtime/src/containment/refusals.ts';
import { CrashNotices } from '../src/peers/crash-notices.ts';

const running = 'hash "größe"';

function startNode(directory: string | null = null, hash = 'hash', relay = (_relayed: unknown) => {}) {
  const owner = new Owner('the functions module', 'größe');
  const refusals = new Refusals(directory, { write: () => {} });
  refusals.start(hash, [owner]);
  const notices = new CrashNotices({ watchdog: { whenWatching: () => {}, relay }, crashes: refusals.peers });
  const connect = (peer = 1) => {
    const socket = new Duplex({ read: () => {}, write: (_bytes, _encoding, done) => done() });
    notices.accept(peer, socket);
    const send = (notice: unknown): void => {
      for (const byte of Buffer.from(`${JSON.stringify(notice)}\n`)) socket.emit('data', Buffer.of(byte));
    };
    return { socket, send, close: () => once(socket.destroy(), 'close') };
  };
  const state = () => (refusals.isHeld(owner) ? 'held' : refusals.reason(owner) === null ? 'open' : 'refused');
  return { connect, state, reload: () => refusals.clear() };
}

test('a function waits while a peer is in danger, and runs once the peer has survived', async () => {
  const { connect, state } = startNode();
  const peer = connect();
  peer.send({ running, isBlamed: true });
  expect(state()).toBe('held');
  peer.send({ running: null });
  expect(state()).toBe('open');
  peer.send({ running, isBlamed: false });
  await peer.close();
  expect(state()).toBe('open');
});

test('a peer that hangs in a function, or falls silent, holds it only for a while', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const { connect, state, reload } = startNode();
  const stateAfter = (ms: number) => vi.advanceTimersByTime(ms) && state();
  const peer = connect();
  peer.send({ running, isBlamed: false });
  expect([1000, 4000].map(stateAfter)).toEqual(['held', 'open']);
  for (const lift of [() => peer.send({ running: null }), reload]) {
    peer.send({ running, isBlamed: false });
    peer.send({ running, isBlamed: true });
    expect([5000, 60_000].map(stateAfter)).toEqual(['held', 'refused']);
    lift();
    expect(state()).toBe('open');
  }
});

test('a refusal outlasts a restart, but neither a new module nor the return of a peer that has survived', async () => {
  const directory = directoryForTest();
  const peer = startNode(directory).connect();
  peer.send({ running, isBlamed: true });
  await peer.close();
  expect(startNode(directory, 'corrected').state()).toBe('open');
  const { connect, state } = startNode(directory);
  expect(state()).toBe('refused');
  connect().send({ running: null, died: [running] });
  expect(state()).toBe('refused');
  connect().send({ running: null, died: [] });
  expect([state(), startNode(directory).state()]).toEqual(['open', 'open']);
});

test('a node that the victim has not reached learns from another, until the victim itself connects', async () => {
  const relayedAgain = vi.fn();
  const unreached = startNode(null, 'hash', relayedAgain);
  const witness = unreached.connect(2);
  const victim = startNode(null, 'hash', (relayed) => witness.send({ relayed })).connect();
  victim.send({ running, isBlamed: true });
  expect(unreached.state()).toBe('held');
  await victim.close();
  expect(unreached.state()).toBe('refused');
  expect(relayedAgain).not.toHaveBeenCalled();
  unreached.connect().send({ running: null, died: [] });
  witness.send({ relayed: { peer: 1, notice: { running, isBlamed: true } } });
  expect(unreached.state()).toBe('open');
});

test('malformed notices refuse nothing, and an endless one ends its connection', () => {
  const { connect, state } = startNode();
  const notice = fc.dictionary(
    fc.constantFrom('running', 'isBlamed', 'died', 'relayed'),
    fc.jsonValue({ maxDepth: 1 }),
  );
  fc.assert(
    fc.property(notice, fc.uint8Array(), (value, bytes) => {
      connect().send(value);
      connect().socket.emit('data', Buffer.from([...bytes, 10]));
      expect(state()).toBe('open');
    }),
    { seed: 1 },
  );
  const { socket } = connect();
  socket.emit('data', Buffer.alloc(2_000_000, 'x'));
  expect(socket.destroyed).toBe(true);
});
