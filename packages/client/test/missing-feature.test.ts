import { clientId, seedRandom } from '@kimberlite/base';
import {
  type Command,
  type CommandInput,
  type Outcome,
  validate,
  validateInVersion,
  withVersion1Wording,
} from '@kimberlite/kernel';
import {
  createCodec,
  encodeChangeFilter,
  encodeCommand,
  encodeOutcomes,
  encodeQuery,
  encodeQueryAnswer,
  type ServerMessage,
} from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { Kernel } from '../../kernel/test/kernel.ts';
import { newerWrites } from '../../wire/test/newer-writes.ts';
import { type CallFailure, WatchSession } from '../src/index.ts';
import { Bench } from './scripted-server.ts';

const at = { tenantId: 1, table: 't' } as const;
const needs = 'needs protocol version 2 (release 0.2.0 or later)';
const call = 100;

function valid(input: object): Command {
  const checked = validate(input);
  if (!checked.ok) throw new Error(checked.error.message);
  return checked.value;
}

function benchAt(version: number): Bench {
  const bench = new Bench();
  bench.protocolVersion = version;
  bench.open();
  return bench;
}

function failureOf(bench: Bench): CallFailure | undefined {
  const result = bench.settled.get(call);
  return result?.type === 'failure' ? result.failure : undefined;
}

function refuseAsInvalid(bench: Bench, message: string, more = {}): void {
  const { connection, session, number } = bench.take();
  const refusal = { reason: 'invalid', retryAfterMs: 0, view: 0, primary: 0, message, ...more };
  bench.reply(connection, { type: 'refused', session, number, refusal });
}

function send(bench: Bench, command: object): Bench {
  bench.input({ type: 'command', call, packed: encodeCommand(valid(command)) });
  bench.flush();
  return bench;
}

function failureAfter(outcome: Outcome, command: object, nodeVersion: number): CallFailure | undefined {
  const bench = send(benchAt(nodeVersion), command);
  const { connection, session, number } = bench.take();
  bench.reply(connection, { type: 'outcome', session, number, op: 1, timestamp: 1, body: encodeOutcomes([outcome]) });
  return failureOf(bench);
}

/** What a table with a json column answers under this protocol version. */
function outcomeIn(version: number, command: object): Outcome {
  const kernel = Object.assign(new Kernel(), { version });
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int', doc: 'json?' }, primaryKey: ['id'] });
  const outcome = kernel.run(command as CommandInput);
  return version === 1 ? withVersion1Wording(outcome) : outcome;
}

test('each newer write that an old node refuses names the release, and keeps its code', () => {
  const newer = newerWrites.filter((command) => !validateInVersion(valid(command), 1).ok);
  expect(newer.length).toBeGreaterThan(25);
  for (const command of newer) {
    const bench = send(benchAt(1), command);
    refuseAsInvalid(bench, 'InvalidCommand: is not known here');
    expect(failureOf(bench), JSON.stringify(command)).toMatchObject({
      code: 'InvalidCommand',
      outcome: 'not-applied',
      message: expect.stringContaining(needs),
      details: { neededRelease: '0.2.0' },
    });
  }
});

test.each([
  [{ ...at, where: { doc: { contains: 'a' } } }, 'where.doc uses a feature that'],
  [{ ...at, select: ['*'] }, 'select[0] uses a feature that'],
  [{ tenantId: 1, table: '$timers' }, '$timers'],
  [{ tenantId: 0, table: '$revocations' }, '$revocations'],
])('a query that an old node rejects names the feature: %j', (query, feature) => {
  const bench = benchAt(1);
  bench.input({ type: 'query', call, packed: encodeQuery(query), level: { type: 'linearizable' } });
  bench.flush();
  const [asked] = bench.queries;
  const rejected = validateInVersion({ type: 'Query', query }, 1);
  const body = rejected.ok ? expect.unreachable() : encodeQueryAnswer(rejected);
  bench.reply(asked?.connection ?? 0, { type: 'answer', query: asked?.query, op: 1, timestamp: 1, body });
  expect(failureOf(bench)?.message).toContain(`${feature} ${needs}`);
});

test('the other commands in the request of a refused one are sent again', () => {
  const bench = benchAt(1);
  const first = bench.command('a');
  bench.input({ type: 'command', call, packed: encodeCommand({ type: 'Cancel', tenantId: 1, timer: 't' }) });
  const last = bench.command('b');
  bench.flush();
  refuseAsInvalid(bench, 'InvalidCommand: command 2: type: must be one of');
  const again = bench.take();
  expect(bench.names(again)).toEqual(['a', 'b']);
  bench.accept(again);
  expect([first, call, last].map((id) => bench.fate(id))).toEqual(['ok', 'InvalidCommand/not-applied', 'ok']);
  expect(failureOf(bench)?.message).toContain(`Cancel ${needs}`);
});

test('the index in a refusal decides which command fails, whatever its message says', () => {
  const bench = benchAt(4);
  const calls = ['a', 'b', 'c'].map((name) => bench.command(name));
  bench.flush();
  refuseAsInvalid(bench, 'command 1: is mentioned', { command: 2 });
  bench.accept(bench.take());
  expect(calls.map((id) => bench.fate(id))).toEqual(['ok', 'ok', 'InvalidCommand/not-applied']);
});

test.each([
  ['ColumnNotFound', { type: 'Query', ...at, where: { not: { 'doc.a': 1 } } }],
  ['ColumnNotFound', { type: 'Query', tenantId: 0, table: '$tenants', select: ['historyFrom'] }],
  ['TypeMismatch', { type: 'Query', ...at, where: { id: { in: [1, 2.5] } } }],
])('a %s that only version 1 gives names the release: %j', (code, command) => {
  expect(outcomeIn(2, command).ok).toBe(true);
  expect(failureAfter(outcomeIn(1, command), command, 3)).toMatchObject({
    code,
    message: expect.stringContaining(needs),
  });
});

test.each([
  [1, { type: 'Insert', ...at, row: { id: 2.5 } }],
  [1, { type: 'Insert', ...at, row: { id: 1, 'doc.a': 1 } }],
  [1, { type: 'Query', ...at, where: { ghost: 1 } }],
  [1, { type: 'Query', ...at, where: { id: 'one' } }],
  [1, { type: 'Query', tenantId: 0, table: '$tenants', select: ['ghost'] }],
  [2, { type: 'Query', ...at, where: { 'ghost.a': 1 } }],
  [2, { type: 'Increment', ...at, key: { id: 1 }, add: { id: 1 } }],
])('a mistake under version %i keeps its message: %j', (version, command) => {
  const outcome = outcomeIn(version, command);
  expect(failureAfter(outcome, command, version)?.message).toBe(outcome.ok || outcome.error.message);
});

test.each([
  { tenantId: 1, table: null, topic: 'news' },
  { tenantId: 1, table: null, inbox: 'ada' },
  { ...at, where: { doc: { contains: 'a' } } },
])('a watch tries every old node, and then names the release: %j', (filter) => {
  const codec = createCodec();
  const endpoints = ['ws://a:1', 'ws://b:1'];
  const session = new WatchSession({
    codec,
    endpoints,
    client: clientId('c'.repeat(32)),
    cluster: null,
    random: seedRandom(1),
  });
  const outputs = [...session.step({ type: 'watch', watch: 1, body: encodeChangeFilter(filter), after: 0 }, 0)];
  for (const connection of [1, 2]) {
    const welcome = {
      type: 'welcome',
      protocolVersion: 1,
      cluster: 'd'.repeat(32),
      replica: connection - 1,
      view: 0,
      primary: 0,
      members: [],
    };
    const ended = { type: 'watch-ended', watch: 1, reason: 'invalid', oldest: null, message: 'is not known here' };
    session.step({ type: 'connected', connection }, 1);
    for (const message of [welcome, ended]) {
      const frame = codec.encodeServerFrame([message as ServerMessage], 1);
      outputs.push(...session.step({ type: 'frame', connection, frame }, 2));
    }
  }
  expect(outputs.filter(({ type }) => type === 'connect' || type === 'watch-failed')).toMatchObject([
    { type: 'connect' },
    { type: 'connect' },
    { failure: { code: 'ProtocolError', message: expect.stringContaining(needs) } },
  ]);
});

test('the release is added to the explanation of a 0.2.0 primary', () => {
  const message = 'Cancel needs protocol version 2, but version 1 is in force';
  const outcome = {
    ok: false,
    position: 4,
    error: { code: 'InvalidCommand', message, retryable: false, path: 'type' },
  } as const;
  expect(failureAfter(outcome, { type: 'Cancel', tenantId: 1, timer: 't' }, 2)).toMatchObject({
    message: expect.stringContaining(`Cancel ${needs}`),
    position: 4,
    details: { path: 'type' },
  });
});
