import { createKernelStateMachine } from '@kimberlite/adapter';
import {
  type Checksum,
  type ClientId,
  type ClusterId,
  type Op,
  type ReplicaId,
  seedRandom,
  type SessionNumber,
  type Timestamp,
  type View,
  viewsPerEpoch,
} from '@kimberlite/base';
import { type Codec, createCodec, encodeChangeFilter, encodeCommands } from '@kimberlite/wire';
import { expect, it } from 'vitest';
import { WatchSession } from '../src/session/watch-session.ts';
import { statusOf } from './scripted-server.ts';

const welcomeOf = (codec: Codec, replica: number, members: readonly (string | null)[] = []): Uint8Array =>
  codec.encodeServerFrame([
    {
      type: 'welcome',
      protocolVersion: codec.versions.newest,
      cluster: 'd'.repeat(32) as ClusterId,
      replica: replica as ReplicaId,
      view: 0 as View,
      primary: 0 as ReplicaId,
      members: members.map((endpoint, other) => ({ replica: other as ReplicaId, endpoint, adminUrl: null })),
    },
  ]);

const sessionWith = (codec: Codec, endpoints: readonly string[]): WatchSession =>
  new WatchSession({ codec, endpoints, client: 'c'.repeat(32) as ClientId, cluster: null, random: seedRandom(1) });

it('uses the negotiated protocol version', () => {
  const older = createCodec();
  const newer = createCodec({ versions: { oldest: older.versions.oldest, newest: older.versions.newest + 1 } });
  const session = sessionWith(newer, ['ws://a:1']);
  session.step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  session.step({ type: 'connected', connection: 1 }, 1);
  const asked = session.step({ type: 'frame', connection: 1, frame: welcomeOf(older, 0) }, 2);
  const frames = asked.flatMap((output) => (output.type === 'send' ? [older.decodeClientFrame(output.frame)] : []));
  expect(frames).toMatchObject([{ ok: true, value: [{ type: 'watch', watch: 1 }] }]);
});

it.each([0, 7])(
  'tries every replica before it fails a watch after %i for a missing tenant, because one may lag',
  (after) => {
    const codec = createCodec();
    const session = sessionWith(codec, ['ws://a:1', 'ws://b:1', 'ws://c:1']);
    const gone = codec.encodeServerFrame([
      { type: 'watch-ended', watch: 1, reason: 'gone', oldest: null, message: 'the tenant does not exist' },
    ]);
    const outputs = [...session.step({ type: 'watch', watch: 1, body: new Uint8Array(0), after }, 0)];
    for (const connection of [1, 2, 3]) {
      outputs.push(...session.step({ type: 'connected', connection }, 1));
      outputs.push(...session.step({ type: 'frame', connection, frame: welcomeOf(codec, connection - 1) }, 2));
      outputs.push(...session.step({ type: 'frame', connection, frame: gone }, 3));
    }
    const reported = outputs.map(({ type }) => type).filter((type) => type === 'connect' || type === 'watch-failed');
    expect(reported).toEqual(['connect', 'connect', 'connect', 'watch-failed']);
  },
);

it('resets its count of lagging replicas when changes arrive', () => {
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1', 'ws://b:1']);
  const gone = codec.encodeServerFrame([
    { type: 'watch-ended', watch: 1, reason: 'gone', oldest: null, message: 'the tenant does not exist' },
  ]);
  session.step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  for (let connection = 1; connection <= 6; connection++) {
    const nowMs = connection * 10_000;
    session.step({ type: 'tick' }, nowMs);
    session.step({ type: 'connected', connection }, nowMs);
    session.step({ type: 'frame', connection, frame: welcomeOf(codec, connection % 2) }, nowMs);
    const news = codec.encodeServerFrame([{ type: 'changes', watch: 1, through: connection, body: new Uint8Array(0) }]);
    expect(session.step({ type: 'frame', connection, frame: news }, nowMs)).toMatchObject([{ type: 'changes' }]);
    const ended = session.step({ type: 'frame', connection, frame: gone }, nowMs);
    expect(ended.map(({ type }) => type)).not.toContain('watch-failed');
  }
});

it('grants credit only for the messages that took some', () => {
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1']);
  session.step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  session.step({ type: 'connected', connection: 1 }, 1);
  session.step({ type: 'frame', connection: 1, frame: welcomeOf(codec, 0) }, 2);
  const grants = [];
  for (let through = 1; through <= 32; through++) {
    const changes = { type: 'changes', watch: 1, through, body: new Uint8Array(0), isFree: through % 4 !== 0 };
    session.step({ type: 'frame', connection: 1, frame: codec.encodeServerFrame([changes]) }, 3);
    for (const { frame } of session.step({ type: 'taken', watch: 1 }, 3))
      grants.push([through, ...codec.decodeClientFrame(frame).value]);
  }
  expect(grants).toEqual([[32, { type: 'watch-more', watch: 1, credit: 8 }]]);
});

it('drops a silent connection, but does not count a stall of its own process as silence', () => {
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1', 'ws://b:1']);
  session.step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  session.step({ type: 'connected', connection: 1 }, 1);
  session.step({ type: 'frame', connection: 1, frame: welcomeOf(codec, 0) }, 2);
  const dropped = (outputs: ReturnType<typeof session.step>): boolean =>
    outputs.some(({ type }) => type === 'disconnect');
  // A consumer that took long over a batch returns before the sockets are read.
  let nowMs = 60_000;
  expect(dropped(session.step({ type: 'taken', watch: 1 }, nowMs))).toBe(false);
  const silentFromMs = nowMs;
  while (!dropped(session.step({ type: 'tick' }, nowMs))) {
    expect(nowMs - silentFromMs).toBeLessThan(5_000);
    nowMs += 100;
  }
  expect(nowMs - silentFromMs).toBeGreaterThan(3_000);
});

it('completes a handshake when every connection takes 2.5 seconds to open', () => {
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1', 'ws://b:1']);
  let dial = { connection: 0, atMs: 0 };
  const step = (input: Parameters<typeof session.step>[0], nowMs: number): readonly string[] => {
    const outputs = session.step(input, nowMs);
    for (const output of outputs) {
      if (output.type === 'connect') dial = { connection: output.connection, atMs: nowMs };
    }
    return outputs.map(({ type }) => type);
  };
  step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  let hasSentHello = false;
  for (let nowMs = 100; nowMs < 10_000 && !hasSentHello; nowMs += 100) {
    step({ type: 'tick' }, nowMs);
    hasSentHello =
      nowMs - dial.atMs > 2_500 && step({ type: 'connected', connection: dial.connection }, nowMs).includes('send');
  }
  expect(hasSentHello).toBe(true);
});

it.each([7, 15])('waits for changes that take %i seconds to arrive, instead of reconnecting forever', (seconds) => {
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1', 'ws://b:1']);
  const news = codec.encodeServerFrame([{ type: 'changes', watch: 1, through: 7, body: new Uint8Array(0) }]);
  const status = codec.encodeServerFrame([statusOf(0, [])]);
  const inputs: { atMs: number; input: Parameters<typeof session.step>[0] }[] = [];
  const reported: string[] = [];
  const step = (input: Parameters<typeof session.step>[0], nowMs: number): void => {
    for (const output of session.step(input, nowMs)) {
      reported.push(output.type);
      if (output.type !== 'connect') continue;
      const { connection } = output;
      inputs.push({ atMs: nowMs + 10, input: { type: 'connected', connection } });
      inputs.push({ atMs: nowMs + 20, input: { type: 'frame', connection, frame: welcomeOf(codec, 0) } });
      // A small message arrives on each connection, which must not reset the timeout's backoff.
      inputs.push({ atMs: nowMs + 30, input: { type: 'frame', connection, frame: status } });
      inputs.push({ atMs: nowMs + seconds * 1_000, input: { type: 'frame', connection, frame: news } });
    }
  };
  step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  for (let nowMs = 0; nowMs < 120_000 && !reported.includes('changes'); nowMs += 10) {
    for (const { atMs, input } of inputs) if (atMs === nowMs) step(input, nowMs);
    if (nowMs % 100 === 0) step({ type: 'tick' }, nowMs);
  }
  expect(reported).toContain('changes');
});

it('resumes on a member that joined while it was connected', () => {
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1']);
  session.step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  session.step({ type: 'connected', connection: 1 }, 1);
  session.step({ type: 'frame', connection: 1, frame: welcomeOf(codec, 0) }, 2);
  const view = (viewsPerEpoch + 1) as View;
  const news = codec.encodeServerFrame([{ type: 'view', view, primary: 0 as ReplicaId }]);
  const asked = session.step({ type: 'frame', connection: 1, frame: news }, 3);
  const frames = asked.flatMap((output) => (output.type === 'send' ? [codec.decodeClientFrame(output.frame)] : []));
  expect(frames).toEqual([{ ok: true, value: [{ type: 'status' }] }]);
  const reported = codec.encodeServerFrame([statusOf(1, ['ws://a:1', 'ws://b:1'])]);
  session.step({ type: 'frame', connection: 1, frame: reported }, 4);
  const next = session.step({ type: 'disconnected', connection: 1, reason: 'reset' }, 5);
  expect(next).toMatchObject([{ type: 'connect', endpoint: 'ws://b:1' }]);
});

it('resumes on a member that its only node did not know at first', () => {
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1']);
  session.step({ type: 'watch', watch: 1, body: new Uint8Array(0), after: 0 }, 0);
  session.step({ type: 'connected', connection: 1 }, 1);
  const asked = session.step({ type: 'frame', connection: 1, frame: welcomeOf(codec, 0, ['ws://a:1', null]) }, 2);
  const frames = asked.flatMap((output) => (output.type === 'send' ? [codec.decodeClientFrame(output.frame)] : []));
  expect(frames).toMatchObject([{ ok: true, value: [{ type: 'watch' }, { type: 'status' }] }]);
  const reported = codec.encodeServerFrame([statusOf(0, ['ws://a:1', 'ws://b:1'])]);
  session.step({ type: 'frame', connection: 1, frame: reported }, 3);
  const next = session.step({ type: 'disconnected', connection: 1, reason: 'reset' }, 4);
  expect(next).toMatchObject([{ type: 'connect', endpoint: 'ws://b:1' }]);
});

// Slices of 1,024 changes almost always end within a transaction of 255, and their changes must not pile up.
it('delivers complete positions as they arrive, although every message ends within one', () => {
  const machine = createKernelStateMachine();
  const rows = Array.from({ length: 255 }, (_, id) => id);
  const transaction = (from: number) =>
    ({
      type: 'Transaction',
      tenantId: 1,
      commands: rows.map((id) => ({ type: 'Insert', table: 't', row: { id: from + id } }) as const),
    }) as const;
  const commands: Parameters<typeof encodeCommands>[0] = [
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int' }, primaryKey: ['id'] },
    ...Array.from({ length: 20 }, (_, i) => transaction(i * rows.length)),
  ];
  const { state } = machine.apply(machine.initial(), {
    op: 1 as Op,
    timestamp: 1 as Timestamp,
    client: '' as ClientId,
    session: 1 as SessionNumber,
    checksum: '' as Checksum,
    body: encodeCommands(commands),
  });
  const filter = encodeChangeFilter({ tenantId: 1, table: 't' });
  const reader = machine.watch(filter);
  if (!reader.ok) throw new Error(reader.error.message);
  const codec = createCodec();
  const session = sessionWith(codec, ['ws://a:1']);
  session.step({ type: 'watch', watch: 1, body: filter, after: 0 }, 0);
  session.step({ type: 'connected', connection: 1 }, 1);
  session.step({ type: 'frame', connection: 1, frame: welcomeOf(codec, 0) }, 2);
  const batches: { ids: unknown[]; through: number }[] = [];
  let place = { through: 0, taken: 0 };
  for (let isMore = true; isMore;) {
    const read = reader.value.next(state, place);
    if (read.type !== 'changes') throw new Error(read.type);
    [place, isMore] = [read.next, read.more];
    const through = place.taken === 0 ? place.through : null;
    const frame = codec.encodeServerFrame([
      { type: 'changes', watch: 1, through, body: read.body ?? new Uint8Array(0) },
    ]);
    for (const output of session.step({ type: 'frame', connection: 1, frame }, 3)) {
      if (output.type !== 'changes') continue;
      batches.push({ ids: output.changes.map(({ after }) => after?.['id']), through: output.through });
    }
  }
  expect(batches.flatMap(({ ids }) => ids)).toEqual(Array.from({ length: 20 * rows.length }, (_, id) => id));
  // Commands 3 to 22 are the transactions. Each of the first slices completes four of them.
  expect(batches.map(({ through }) => through)).toEqual([6, 10, 14, 18, 22]);
  for (const { ids } of batches) expect(ids.length % rows.length).toBe(0);
});

function welcomed(watches: readonly object[], options: object = {}) {
  const codec = createCodec();
  const base = { codec, endpoints: ['ws://a:1', 'ws://b:1'], client: 'c'.repeat(32) as ClientId, cluster: null };
  const session = new WatchSession({ ...base, random: seedRandom(1), ...options });
  let connection = 0;
  for (const [i, more] of watches.entries()) {
    session.step({ type: 'watch', watch: i + 1, body: new Uint8Array(0), after: 0, ...more }, 0);
  }
  const connect = () => {
    session.step({ type: 'connected', connection: ++connection }, 1);
    const sent = session.step({ type: 'frame', connection, frame: welcomeOf(codec, connection % 2) }, 1);
    return sent.flatMap((output) => (output.type === 'send' ? codec.decodeClientFrame(output.frame).value : []));
  };
  const receive = (...messages) =>
    session.step({ type: 'frame', connection, frame: codec.encodeServerFrame(messages) }, 1);
  const disconnect = () => session.step({ type: 'disconnected', connection, reason: 'closed' }, 1);
  connect();
  return { session, connect, receive, disconnect };
}

it('resumes after the reported progress, which only reaches consumers that want it', () => {
  const { session, connect, receive, disconnect } = welcomed([{}, { isQuiet: true }, {}]);
  const progress = (through: number, altered: number[] = []) =>
    receive({ type: 'progress', through, watches: [1, 2], altered });
  expect(progress(5)).toEqual([{ type: 'changes', watch: 1, changes: [], through: 5 }]);
  expect(progress(6)).toEqual([]);
  expect(progress(7, [1, 2])).toMatchObject([{ watch: 2, isAltered: true }]);
  expect(session.step({ type: 'taken', watch: 1 }, 1)).toMatchObject([{ watch: 1, through: 7 }]);
  disconnect();
  expect(connect().flatMap(({ after }) => after ?? [])).toEqual([7, 7, 0]);
});

it('ends all watches of a deleted tenant after one visit to each replica', () => {
  const { connect, receive } = welcomed([{}, {}, {}]);
  const gone = [1, 2, 3].map((watch) => ({ type: 'watch-ended', watch, reason: 'gone', oldest: null, message: '' }));
  receive(...gone);
  connect();
  expect(receive(...gone).filter(({ type }) => type === 'watch-failed')).toHaveLength(3);
});

it.each([
  ['waits for a token function that fails', true, 'connect'],
  ['fails when its token is refused', false, 'watch-failed'],
])('a watch %s', (_, isTemporary, expected) => {
  const credential = { reveal: () => ({ token: 't' }), identityChanges: 0 };
  let problem: string | null = null;
  const credentials = {
    current: () => (problem === null ? credential : null),
    request: () => problem,
    isProblemTemporary: () => isTemporary,
    accepted: () => {},
    refused: () => {},
  };
  const { session, disconnect } = welcomed([{}], { credentials });
  problem = 'no token';
  const outputs = [...disconnect(), ...session.step({ type: 'tick' }, 100)];
  problem = null;
  outputs.push(...session.step({ type: 'tick' }, 200));
  expect(outputs.map(({ type }) => type)).toEqual([expected]);
});
