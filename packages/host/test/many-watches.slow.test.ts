import { createHash } from 'node:crypto';
import { createKernelStateMachine } from '@kimberlite/adapter';
import { randomInt, seedRandom } from '@kimberlite/base';
import { tenantKey } from '../../language/src/packed/key.ts';
import { decodeChanges, encodeChangeFilter, encodeCommands } from '@kimberlite/wire';
import { describe, expect, test, vi } from 'vitest';
import { ChangeReading } from '../../kernel/src/watches/read-changes.ts';
import { Watches } from '../src/clients/watches.ts';

const range = (count: number) => Array.from({ length: count }, (_, i) => i);

/** A replica's watches, and clients that hold changes back until their position is complete. */
class Rig {
  readonly machine = createKernelStateMachine();
  state = this.machine.initial();
  op = 0;
  isScheduled = false;
  isCongested = false;
  messages = 0;
  nowUs = 0;
  usPerMessage = 0;
  readonly pauses = [];
  readonly clients = new Map();
  readonly watches = new Watches({
    segments: { readUs: 0, hold: () => () => {} },
    hasher: (bytes) => createHash('md5').update(bytes).digest('hex'),
    ports: {
      clock: { read: () => ({ monotonicUs: this.nowUs }) },
      clients: { send: () => {}, waitingBytes: () => (this.isCongested ? 1e9 : 0), close: () => {} },
      network: { expectPause: (pauseMs) => this.pauses.push(pauseMs) },
      timers: { set: () => {}, cancel: () => {}, defer: () => {} },
      metrics: { count: () => {}, gauge: () => {} },
    },
    feed: this.machine,
    state: () => this.state,
    keepsUp: () => true,
    versionOf: (connection) => (connection === 2 ? 2 : 3),
    send: (_, message) => this.receive(message),
    schedule: () => {
      this.isScheduled = true;
    },
  });

  constructor() {
    for (const tenantId of [1, 2]) {
      const columns = { id: 'int', group: 'int', text: 'text?' };
      this.run({ type: 'CreateTenant', tenantId, name: `tenant ${tenantId}` });
      for (const table of ['t', 'u']) this.run({ type: 'CreateTable', tenantId, table, columns, primaryKey: ['id'] });
    }
  }

  run(...commands) {
    const op = ++this.op;
    const request = { op, timestamp: op, client: '', session: 1, checksum: '', version: 3 };
    const { state, effects } = this.machine.apply(this.state, { ...request, body: encodeCommands(commands) });
    this.state = state;
    this.watches.topicsChanged(this.machine.messages(effects).topics);
    return effects;
  }

  open(filter: object, { after = this.state.position, credit = 16, connection = 1 } = {}) {
    const watch = this.clients.size + 1;
    const client = { watch, connection, after, through: after, held: [], changes: [], altered: 0, ended: null };
    this.clients.set(watch, client);
    const body = encodeChangeFilter({ tenantId: 1, table: null, ...filter });
    this.watches.open(connection, { type: 'watch', watch, after, credit, body });
    return client;
  }

  runSlice(): void {
    this.isScheduled = false;
    this.watches.runSlice();
  }

  /** Returns the number of event-loop iterations. */
  settle(otherWorkUs = 0): number {
    let iterations = 0;
    for (; this.isScheduled; iterations++) {
      if (iterations > 100_000) throw new Error('the watches never become idle');
      this.nowUs += otherWorkUs;
      this.runSlice();
    }
    return iterations;
  }

  private receive(message): void {
    this.messages += 1;
    this.nowUs += this.usPerMessage;
    const complete = (client, through: number) => {
      expect(through).toBeGreaterThanOrEqual(client.through);
      client.through = through;
      while (client.held[0]?.position <= through) client.changes.push(client.held.shift());
    };
    if (message.type === 'progress') {
      for (const watch of message.watches) complete(this.clients.get(watch), message.through);
      for (const watch of message.altered) this.clients.get(watch).altered += 1;
      return;
    }
    const client = this.clients.get(message.watch);
    if (message.type === 'watch-ended') return void (client.ended = message);
    const { value } = decodeChanges(message.body);
    if (value.length > 0) expect(value[0].position).toBeGreaterThan(client.through);
    client.held.push(...value);
    if (message.through !== null) complete(client, message.through);
  }
}

const upsert = (id: number, group = 0, table = 't', text: string | null = null) => ({
  type: 'Upsert',
  tenantId: 1,
  table,
  row: { id, group, text },
});
const publish = (topic: string, message: unknown, tenantId = 1) => ({ type: 'Publish', tenantId, topic, message });
const fill = (count: number, text: string | null = null) => ({
  type: 'InsertMany',
  tenantId: 1,
  table: 't',
  rows: range(count).map((id) => ({ id, group: id % 7, text })),
});
const regroup = (group: number, where = {}) => ({
  type: 'UpdateWhere',
  tenantId: 1,
  table: 't',
  where,
  set: { group },
});

/** Counts how often a filter is tested against a change. */
function countTests(action: () => void): number {
  const wants = vi.spyOn(ChangeReading.prototype, 'wants');
  try {
    action();
    return wants.mock.calls.length;
  } finally {
    wants.mockRestore();
  }
}

describe('the work for 2,000 watches', () => {
  test.each([
    ['topics', (i: number) => ({ topic: `n${i}` }), publish('n7', 1)],
    ['inboxes', (i: number) => ({ inbox: `n${i}` }), { type: 'Send', tenantId: 1, inbox: 'n7', message: 1 }],
    ['keys', (id: number) => ({ table: 't', where: { id } }), upsert(7)],
    ['keys given as text', (id: number) => ({ table: 't', where: { id: { eq: String(id) } } }), upsert(7)],
    ['a shared value and a key', (id: number) => ({ table: 't', where: { group: 0, id } }), upsert(7)],
    ['lists', (id: number) => ({ table: 't', where: { group: { in: [0, 1] }, id: { in: [id, -1, -2] } } }), upsert(7)],
    ['alternatives', (id: number) => ({ table: 't', where: { or: [{ id }, { text: `n${id}` }] } }), upsert(7)],
  ])('of different %s: a write tests only the one that it concerns', (_, filter, command) => {
    const rig = new Rig();
    const clients = range(2_000).map((i) => rig.open(filter(i)));
    rig.settle();
    const tests = countTests(() => {
      rig.run(command, upsert(7, 0, 'u'));
      rig.settle();
    });
    expect([tests, rig.messages, clients[7]?.changes.length]).toEqual([1, 1, 1]);
  });

  test('is one message a second for a connection, and none in an idle cluster', () => {
    const rig = new Rig();
    const clients = range(2_000).map((i) => rig.open({ inbox: `n${i}` }));
    rig.run(publish('news', 1, 2));
    rig.settle();
    rig.run(publish('news', 2, 2));
    for (const expected of [1, 0, 0]) {
      rig.messages = 0;
      rig.watches.check();
      rig.settle();
      expect(rig.messages).toBe(expected);
    }
    expect(clients.every(({ through }) => through === rig.state.position)).toBe(true);
  });

  test('that reconnect behind a bulk update is linear', () => {
    const rig = new Rig();
    rig.run(fill(2_000));
    const after = rig.state.position;
    rig.run(regroup(9));
    const slice = vi.spyOn(rig.machine, 'routing');
    const clients = range(2_000).map((id) => rig.open({ table: 't', where: { id } }, { after }));
    expect(countTests(() => rig.settle())).toBe(2_000);
    expect(slice).toHaveBeenCalledTimes(1);
    expect(clients.every(({ changes }, id) => changes.length === 1 && changes[0].after.id === id)).toBe(true);
  });

  test("does not hold up another tenant's message", () => {
    const rig = new Rig();
    const crowd = range(2_000).map(() => rig.open({ topic: 'news' }));
    const other = rig.open({ tenantId: 2, topic: 'news' });
    rig.settle();
    rig.run(publish('news', 'x'.repeat(50_000)), publish('news', 1, 2));
    rig.runSlice();
    expect(other.changes).toHaveLength(1);
    expect(crowd.filter(({ changes }) => changes.length > 0).length).toBeLessThan(200);
    rig.settle();
    expect(crowd.every(({ changes }) => changes.length === 1)).toBe(true);
  });
});

describe('a broadcast does not cost the primary its view', () => {
  /** Publishes to 4,000 watches, with long waits between the slices, and returns the most messages of one slice. */
  function largestSlice(rig: Rig, connectionOf: (i: number) => number): number {
    const crowd = range(4_000).map((i) => rig.open({ topic: 'news' }, { connection: connectionOf(i) }));
    rig.settle();
    rig.run(publish('news', 1));
    const counts = [];
    while (rig.isScheduled) {
      const before = rig.messages;
      rig.nowUs += 100_000;
      rig.runSlice();
      counts.push(rig.messages - before);
    }
    expect(crowd.every(({ changes }) => changes.length === 1)).toBe(true);
    return Math.max(...counts);
  }

  test('a slice writes to a limited number of connections, but sends more messages to one', () => {
    expect(largestSlice(new Rig(), (i) => 10 + i)).toBeLessThan(1_200);
    expect(largestSlice(new Rig(), () => 1)).toBeGreaterThan(1_200);
  });

  test('a slice ends by the clock on a slow host', () => {
    const rig = new Rig();
    rig.usPerMessage = 50;
    expect(largestSlice(rig, () => 1)).toBeLessThan(1_200);
  });

  test.each([
    [1_000, []],
    [4_000, [200]],
  ])('a node with watches of %i connections announces pauses of %j ms', (connections, pauses) => {
    const rig = new Rig();
    largestSlice(rig, (i) => 10 + (i % connections));
    expect([...new Set(rig.pauses)]).toEqual(pauses);
  });
});

test('a schema change is reported to the watches of that table, and its index follows a rename', () => {
  const rig = new Rig();
  const [own, other] = ['t', 'u'].map((table) => rig.open({ table, where: { group: 1 } }));
  const review = () => {
    rig.watches.check();
    rig.settle();
    return [own?.altered, other?.altered];
  };
  rig.run(upsert(1, 1));
  expect(review()).toEqual([1, 1]);
  rig.run(upsert(2, 1));
  expect(review()).toEqual([1, 1]);
  rig.run(
    { type: 'AlterTable', tenantId: 1, table: 't', rename: { group: 'old' } },
    { type: 'AlterTable', tenantId: 1, table: 't', add: { group: 'int?' } },
    { type: 'Insert', tenantId: 1, table: 't', row: { id: 3, old: 1 } },
    { type: 'Insert', tenantId: 1, table: 't', row: { id: 4, old: 0, group: 1 } },
  );
  expect(review()).toEqual([2, 1]);
  expect(own?.changes.map(({ after }) => after.id)).toEqual([1, 2, 4]);
  rig.run({ type: 'CreateProjection', tenantId: 1, projection: 'p', table: 'u', aggregates: { n: 'count' } });
  expect(review()).toEqual([2, 2]);
});

test('a watch that has just had a change is sent its progress one review later', () => {
  const rig = new Rig();
  const client = rig.open({ topic: 'a' });
  rig.run(publish('a', 1));
  rig.settle();
  const { position } = rig.state;
  rig.run(publish('b', 1));
  const reviewed = () => (rig.watches.check(), rig.settle(), client.through);
  expect([reviewed(), reviewed()]).toEqual([position, position + 1]);
});

// A client gives up only after every replica has ended the watch without sending anything else.
test('a watch whose column is gone ends without a report of progress', () => {
  const rig = new Rig();
  const after = rig.state.position;
  rig.run({ type: 'AlterTable', tenantId: 1, table: 't', rename: { group: 'old' } }, publish('news', 1, 2));
  const client = rig.open({ table: 't', where: { group: 1 } }, { after });
  rig.settle();
  expect([rig.messages, client.ended?.reason, client.ended?.oldest]).toEqual([1, 'gone', null]);
});

test("one tenant's connections leave memory for another tenant's watches", () => {
  const rig = new Rig();
  const filter = { table: 't', where: { text: 'x'.repeat(1_000_000) } };
  const own = range(280).map((connection) => rig.open(filter, { connection: 10 + connection }));
  expect(own.at(-1)?.ended?.message).toContain('tenant');
  expect(rig.open({ ...filter, tenantId: 2 }).ended).toBeNull();
});

test('trimmed history ends only the watches that lost a change', () => {
  const rig = new Rig();
  rig.run({ type: 'SetRetention', tenantId: 1, retainBytes: 1 }, fill(300, 'x'.repeat(500)));
  const after = rig.state.position;
  const filters = [{ topic: 'quiet' }, { inbox: 'busy' }, { table: 'u' }, { topic: 'busy' }, { table: 't' }, {}];
  const connected = filters.map((filter) => rig.open(filter));
  rig.settle();
  rig.run(publish('busy', 1), regroup(8), regroup(9), regroup(10), publish('quiet', 2));
  const resumed = filters.map((filter) => rig.open(filter, { after }));
  rig.settle();
  for (const clients of [connected, resumed]) {
    expect(clients.map(({ ended }) => ended?.reason ?? 'open').join()).toBe('open,open,open,gone,gone,gone');
    expect(clients[0]?.changes).toMatchObject([{ after: { message: 2 } }]);
  }
});

const filters = [
  [{}, () => true],
  [{ table: 't' }, () => true],
  [{ table: 'u' }, () => true],
  [{ table: 't', where: { id: 3 } }, ({ id }) => id === 3],
  [{ table: 't', where: { id: 1_100 } }, ({ id }) => id === 1_100],
  [{ table: 't', where: { group: 2, id: { lt: 40 } } }, ({ id, group }) => group === 2 && id < 40],
  [{ table: 't', where: { id: { gte: 1_190 } } }, ({ id }) => id >= 1_190],
  [
    { table: 't', where: { or: [{ id: { in: [1, 2] } }, { text: 'a' }] } },
    ({ id, text }) => id === 1 || id === 2 || text === 'a',
  ],
  [{ table: 'u', where: { text: null, not: { id: 1 } } }, ({ id, text }) => text === null && id !== 1],
  [{ topic: 'a' }, ({ topic }) => topic === 'a'],
  [{ topic: 'b' }, ({ topic }) => topic === 'b'],
];

test.each(range(12))('every watch gets exactly its changes, whenever it joins, stalls or lags (seed %i)', (seed) => {
  const random = seedRandom(seed);
  const below = (count: number) => randomInt(random, 0, count - 1);
  const rig = new Rig();
  const all = [];
  const run = (command) => {
    for (const effect of rig.run(command)) {
      const { position, table, before, after } = effect;
      const row = (stored) => stored && { id: stored.cells[0], group: stored.cells[1], text: stored.cells[2] };
      if (effect.type === 'WriteToLog') all.push({ position, table, before: row(before), after: row(after) });
    }
    const { topic, message } = command;
    const after = { topic, inbox: null, message };
    if (topic !== undefined) all.push({ position: rig.state.position, table: '$messages', before: null, after });
  };
  if (seed % 3 === 0) run({ type: 'SetRetention', tenantId: 1, retainBytes: 300_000 });
  run(fill(1_200));
  const open = [];
  const grant = ({ connection, watch }, credit: number) => rig.watches.more(connection, watch, credit);
  const actions = [
    () => run(upsert(below(5), below(4), below(2) ? 't' : 'u', below(2) ? 'a' : null)),
    () => run(publish(below(2) ? 'a' : 'b', below(100))),
    () => below(4) === 0 && run(regroup(below(4))),
    () => range(below(2) * 3).map(() => rig.run(...range(200).map(() => publish('a', 0, 2)))),
    () => {
      const [filter, matches] = filters[below(filters.length)] ?? [];
      const { position } = rig.state;
      const after = [position, position + below(3), Math.max(6, position - below(4)), 6 + below(position - 5)][
        below(4)
      ];
      open.push(
        Object.assign(rig.open(filter, { after, credit: 1 + below(4), connection: 1 + below(2) }), { filter, matches }),
      );
    },
    () => open.length > 0 && grant(open[below(open.length)], 1 + below(4)),
    () => {
      const [client] = below(4) === 0 ? open.splice(below(open.length + 1), 1) : [];
      if (client !== undefined) rig.watches.close(client.connection, client.watch);
    },
    () => {
      rig.isCongested = below(4) === 0;
      rig.watches.resumeDrained();
    },
    () => rig.watches.check(),
    () => rig.runSlice(),
    () => rig.runSlice(),
  ];
  for (let step = 0; step < 250; step++) actions[below(actions.length)]?.();
  rig.run(publish('a', 0, 2), publish('a', 0, 2));
  rig.isCongested = false;
  for (const client of open) grant(client, 1_000_000);
  rig.watches.resumeDrained();
  for (let i = 0; i < 2; i++) {
    rig.settle();
    rig.watches.check();
  }
  rig.settle();
  const floor = rig.state.changes.get(tenantKey(1))?.floor ?? 0;
  const short = ({ position, before, after }) => JSON.stringify([position, before, after]);
  expect(open.length).toBeGreaterThan(5);
  for (const { filter, matches, after, through, changes, ended } of open) {
    const inChannel = all.filter(({ table, after: row }) =>
      filter.topic ? row?.topic === filter.topic : table !== '$messages' && table === (filter.table ?? table),
    );
    const expected = inChannel
      .filter(({ position }) => position > after && position <= through)
      .filter((change) => [change.before, change.after].some((row) => row !== null && matches(row)));
    expect(changes.map(short).join('\n')).toBe(expected.map(short).join('\n'));
    if (ended === null) expect(through).toBe(rig.state.position);
    else expect(inChannel.some(({ position }) => position > through && position <= floor)).toBe(true);
  }
});

test('watches get more time in long iterations, up to a limit', () => {
  const [short, long, stalled] = [0, 50_000, 5_000_000].map((otherWorkUs) => {
    const rig = new Rig();
    for (const group of range(7)) rig.open({ table: 't', where: { group } }, { credit: 1e6 });
    rig.run(fill(4000));
    for (const group of range(3)) rig.run(regroup(group));
    return rig.settle(otherWorkUs);
  });
  expect(long).toBeLessThan(short / 2);
  expect(stalled).toBeGreaterThan(short / 4);
});
