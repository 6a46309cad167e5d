import {
  type Checksum,
  type ClientId,
  type Op,
  type SessionNumber,
  sha256Hasher,
  type Timestamp,
} from '@kimberlite/base';
import {
  createKernelStateMachine,
  decodeChanges,
  encodeChangeFilter,
  encodeCommands,
  type ServerMessage,
} from '@kimberlite/wire';
import { beforeEach, expect, test } from 'vitest';
import type { HostTimer } from '../src/ports.ts';
import { Watches } from '../src/watches/watches.ts';

const machine = createKernelStateMachine();
const body = encodeChangeFilter({ tenantId: 1, table: 't' });
type State = ReturnType<typeof machine.initial>;

let state: State;
let op: number;
let isTrusted: boolean;
let keepsUp: boolean;
let waitingBytes: number;
let turns: number;
let told: (ServerMessage & { to: number })[];
let timers: HostTimer[];
let watches: Watches<State>;

function run(...commands: Parameters<typeof encodeCommands>[0]): void {
  op += 1;
  const when = { op: op as Op, timestamp: op as Timestamp, client: '' as ClientId, session: 1 as SessionNumber };
  const applied = machine.apply(state, { ...when, checksum: '' as Checksum, body: encodeCommands(commands) });
  state = applied.state;
  watches.news(machine.messages(applied.effects).topics);
}
const insert = (id: number, text = '') => ({ type: 'Insert', tenantId: 1, table: 't', row: { id, text } }) as const;

/** Runs turns until none is asked for. */
function settle(): void {
  for (let i = 0; turns > 0; i++) {
    if (i > 1_000) throw new Error('it never ends');
    turns = 0;
    watches.turn();
  }
}

/** What was told since the last time, without the bodies' packing. */
function heard(): unknown[] {
  settle();
  const messages = told;
  told = [];
  return messages.map((message) => {
    if (message.type !== 'changes') return message.type === 'watch-ended' ? [message.to, message.reason] : message;
    const changes = decodeChanges(message.body);
    return [message.to, message.through, changes.ok ? changes.value.map(({ after }) => after?.['id']) : changes.error];
  });
}

beforeEach(() => {
  [state, op, turns, waitingBytes] = [machine.initial(), 0, 0, 0];
  [isTrusted, keepsUp, told, timers] = [true, true, [], []];
  watches = new Watches({
    hasher: sha256Hasher,
    ports: {
      clients: { send: () => {}, waitingBytes: () => waitingBytes, close: () => {} },
      timers: { set: (timer) => timers.push(timer), cancel: () => {}, defer: () => {} },
      metrics: { count: () => {}, gauge: () => {} },
    },
    feed: machine,
    state: () => (isTrusted ? state : null),
    keepsUp: () => keepsUp,
    versionOf: () => 2,
    tell: (to, message) => told.push({ ...message, to }),
    schedule: () => {
      turns += 1;
    },
  });
  run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    { type: 'CreateTable', tenantId: 1, table: 'other', columns: { id: 'int' }, primaryKey: ['id'] },
  );
});

const watch = (connection: number, after: number, credit = 8): void =>
  watches.open(connection, { type: 'watch', watch: 7, after, credit, body });

test('what there is comes first, then each change as it commits', () => {
  run(insert(1), insert(2));
  watch(1, 4);
  expect(heard()).toEqual([[1, 5, [2]]]);
  run(insert(3));
  run(insert(4));
  expect(heard()).toEqual([[1, 7, [3, 4]]]);
  expect(heard()).toEqual([]);
});

test('a watcher without credit is sent nothing, and misses nothing', () => {
  watch(1, 3, 1);
  watch(2, 3, 8);
  run(insert(1));
  expect(heard()).toEqual([
    [1, 4, [1]],
    [2, 4, [1]],
  ]);
  run(insert(2));
  expect(heard()).toEqual([[2, 5, [2]]]);
  run(insert(3));
  watches.more(1, 7, 1);
  expect(heard()).toEqual([
    [2, 6, [3]],
    [1, 6, [2, 3]],
  ]);
});

test('nor is one whose connection does not take what was sent', () => {
  watch(1, 3);
  run(insert(1));
  waitingBytes = 10_000_000;
  expect(heard()).toEqual([]);
  expect(timers).toContain('watch-drain');
  waitingBytes = 0;
  watches.resumeDrained();
  expect(heard()).toEqual([[1, 4, [1]]]);
});

test('where there is nothing to see it is told how far the log has come, at a look', () => {
  watch(1, 3);
  expect(heard()).toEqual([]);
  run({ type: 'Insert', tenantId: 1, table: 'other', row: { id: 1 } });
  expect(heard()).toEqual([]);
  run({ type: 'CreateTenant', tenantId: 2, name: 'two' });
  expect(heard()).toEqual([]);
  watches.look();
  expect(heard()).toEqual([[1, 5, []]]);
  expect(timers).toEqual(['watch', 'watch']);
});

test('changes that do not fit a message come in several', () => {
  for (let id = 0; id < 8; id++) run(insert(id, 'x'.repeat(100_000)));
  watch(1, 3);
  expect(heard()).toEqual([
    [1, 6, [0, 1, 2]],
    [1, 9, [3, 4, 5]],
    [1, 11, [6, 7]],
  ]);
});

test('nothing is shown of a state that is not believed, and its watchers go elsewhere; so do those of a lost replica', () => {
  watch(1, 3);
  isTrusted = false;
  run(insert(1));
  expect(heard()).toEqual([]);
  watches.look();
  watches.look();
  expect(heard()).toEqual([]);
  watches.look();
  expect(heard()).toEqual([[1, 'elsewhere']]);
  isTrusted = true;
  watch(1, 3);
  expect(heard()).toEqual([[1, 4, [1]]]);
  keepsUp = false;
  for (let i = 0; i < 3; i++) watches.look();
  expect(heard()).toEqual([[1, 'elsewhere']]);
});

test('a watch whose where does not fit its table any more ends at the next look, and says why', () => {
  const filter = encodeChangeFilter({ tenantId: 1, table: 't', where: { text: 'a' } });
  watches.open(1, { type: 'watch', watch: 7, after: 3, credit: 8, body: filter });
  run(insert(1, 'a'));
  expect(heard()).toEqual([[1, 4, [1]]]);
  run({ type: 'AlterTable', tenantId: 1, table: 't', rename: { text: 'body' } });
  watches.look();
  settle();
  const message = expect.stringContaining('unknown column "text" for table "t"; available columns: id, body');
  expect(told).toEqual([{ to: 1, type: 'watch-ended', watch: 7, reason: 'gone', oldest: null, message }]);
});

test('what cannot be watched is refused; what is gone is told; what has left is forgotten', () => {
  watches.open(1, { type: 'watch', watch: 1, after: 0, credit: 1, body: new Uint8Array([0xc0]) });
  expect(heard()).toEqual([[1, 'invalid']]);
  watch(1, 3);
  watch(2, 3);
  watches.leave(2);
  run({ type: 'DeleteTenant', tenantId: 1 }, { type: 'CreateTenant', tenantId: 1, name: 'new' });
  watches.look();
  expect(heard()).toEqual([[1, 'gone']]);
  run(
    { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    insert(1),
  );
  expect(heard()).toEqual([]);
});

// A condition may have a megabyte, and is there for as long as the watch: a thousand of them on each of some connections.
test('the watches of a connection keep a bounded number of bytes', () => {
  const large = encodeChangeFilter({ tenantId: 1, table: 't', where: { text: 'x'.repeat(1_000_000) } });
  for (let number = 0; number < 20; number++) {
    watches.open(1, { type: 'watch', watch: number, after: 3, credit: 1, body: large });
  }
  settle();
  const refused = told.filter((message) => message.type === 'watch-ended' && message.reason === 'invalid');
  expect(refused).toHaveLength(4);
});

// An empty record is one byte of a request, and more than fifty of the heap.
test('it is the memory they take that is bounded, for each connection and for all', () => {
  const names = encodeChangeFilter({ tenantId: 1, table: 't', where: { and: [] } });
  const count = 100_000;
  const records = new Uint8Array(names.length + 4 + count).fill(0x80);
  records.set(names);
  // A list of so many in the place of the empty one.
  records.set([0xdd, 0, count >> 16, (count >> 8) & 255, count & 255], names.length - 1);
  for (let connection = 1; connection <= 40; connection++) {
    for (let number = 0; number < 3; number++) {
      watches.open(connection, { type: 'watch', watch: number, after: 3, credit: 1, body: records });
    }
  }
  const refused = told.flatMap((message) => (message.type === 'watch-ended' ? [message] : []));
  expect(refused.slice(0, 2)).toMatchObject([
    { to: 1, watch: 2, reason: 'invalid' },
    { to: 2, watch: 2, reason: 'invalid' },
  ]);
  expect(120 - refused.length).toBeLessThan(34);
  told = [];
  for (let connection = 1; connection <= 40; connection++) watches.leave(connection);
  watches.open(1, { type: 'watch', watch: 1, after: 3, credit: 1, body: records });
  expect(told).toEqual([]);
});
