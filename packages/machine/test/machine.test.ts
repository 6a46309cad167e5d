import type { Caller } from '@kimberlite/base';
import { sha256Hasher } from '@kimberlite/base';
import { type ClientMessage, decodeOutcomes, packStable } from '@kimberlite/wire';
import { describe, expect, test, vi } from 'vitest';
import {
  type AnyMachine,
  type ApplyContext,
  broadcast,
  cancelTimer,
  defineMachine,
  sendMessage,
  setTimer,
  z,
} from '../src/index.ts';
import { callBody, TestReplica, unwrap } from './replica.ts';

type State = { list: unknown[] };

/** A machine whose `run` command runs the given code, and whose `add` command appends to a list. */
function running(run: (state: State, context: ApplyContext) => unknown, more: Partial<AnyMachine> = {}): TestReplica {
  const machine: AnyMachine = {
    name: 'test',
    version: 1,
    initial: () => ({ list: [] }),
    commands: { run: z.object({}), add: z.object({ item: z.json() }), tick: z.object({ item: z.json() }) },
    access: { tick: 'timer' },
    apply: (state: State, command: { type: string; item?: unknown }, context) =>
      command.type === 'run' ? run(state, context) : { state: { list: [...state.list, command.item] } },
    ...more,
  };
  return new TestReplica(machine).propose();
}

describe('a command', () => {
  test('receives its position, timestamp and caller', () => {
    const replica = running((state, context) => ({ state, result: context }));
    expect(replica.call('run')).toEqual({ json: '{"timestamp":1000002,"position":2,"caller":{"id":"ada"}}' });
  });

  test('returns a typed error, or is rejected with the reason', () => {
    const replica = running(() => ({ error: { code: 'No' } }));
    expect(replica.call('run')).toEqual({ error: '{"code":"No"}' });
    expect(replica.call('add', 7)).toMatch(/^add: .*expected object/);
    expect(replica.call('constructor')).toBe('there is no command "constructor"; use one of: run, add, tick');
    expect(replica.call('tick', { item: 1 })).toBe('only a timer may issue tick');
    expect(replica.call('add', { item: JSON.parse('['.repeat(300) + ']'.repeat(300)) })).toContain('deeper than 256');
    expect([replica.value, replica.alerts, replica.state.kernel.position]).toEqual([{ list: [] }, [], 6]);
  });

  const cycle: unknown[] = [];
  cycle.push(cycle);
  const changed = { list: [1] };
  test.each<[string, (state: State) => unknown]>([
    [
      'boom',
      () => {
        throw new Error('boom');
      },
    ],
    [
      'cannot be shown',
      () => {
        throw Object.create(null);
      },
    ],
    ['not extensible', (state) => ({ state, result: state.list.push(1) })],
    ['must be synchronous', () => Promise.reject(new Error('late'))],
    ['must return either', () => undefined],
    ['state.list.0 is an instance of Map', () => ({ state: { list: [new Map()] } })],
    ['state.list.0 is NaN', () => ({ state: { list: [Number.NaN] } })],
    ['state.list.0 is undefined', () => ({ state: { list: [undefined] } })],
    ['is cyclic', () => ({ state: cycle })],
    ['the state would take', () => ({ state: { list: Array(65).fill('x'.repeat(2 ** 20)) } })],
    ['the result takes', () => ({ state: changed, result: 'x'.repeat(2 ** 20) })],
    ['the effects take', () => ({ state: changed, effects: [broadcast('a', 'x'.repeat(2 ** 20))] })],
    ['effects.1 must be', () => ({ state: changed, effects: [broadcast('a', 1), { type: 'Launch' }] })],
    ['topic of Broadcast', () => ({ state: changed, effects: [broadcast('\ud800', 1)] })],
    ['the deadline', () => ({ state: changed, effects: [setTimer('a', { afterMs: Number.NaN }, { type: 'run' })] })],
    ['one of these types', () => ({ state: changed, effects: [setTimer('a', { afterMs: 1 }, { type: 'other' })] })],
  ])('that fails with "%s" changes nothing, and its batch continues', (problem, run) => {
    const replica = running(run);
    const { reply, storedReply = reply } = replica.send(callBody('run', {}), callBody('add', { item: 'next' }));
    const error = { code: 'StateTransitionFailed', message: expect.stringContaining(problem) };
    expect(unwrap(decodeOutcomes(reply))).toMatchObject([{ ok: false, error }, { ok: true }]);
    expect(JSON.stringify(decodeOutcomes(storedReply))).not.toContain(problem);
    expect(replica.alerts).toEqual([expect.stringContaining(problem)]);
    expect([replica.value, replica.state.history.entries.size, replica.state.timers.size]).toEqual([
      { list: ['next'] },
      0,
      0,
    ]);
  });

  test('whose result does not fit the reply is rejected as retryable', () => {
    const replica = running(({ list }) => ({ state: { list: [...list, 1] }, result: 'x'.repeat(600_000) }));
    const outcomes = unwrap(decodeOutcomes(replica.send(callBody('run', {}), callBody('run', {})).reply));
    expect(outcomes.map((outcome) => outcome.ok || outcome.error.retryable)).toEqual([true, true]);
    expect([outcomes[1]?.ok, replica.value]).toEqual([false, { list: [1] }]);
  });
});

test('a query that throws fails alone', () => {
  const replica = running(() => null, {
    queries: { size: ({ list }: State) => list.length, push: ({ list }: State) => list.push(1) },
  });
  expect([replica.query('push'), replica.query('size')]).toEqual([expect.stringContaining('the query failed'), '0']);
});

test('timers fire once, in order of deadline and never early, unless replaced or cancelled', () => {
  const tick = (name: string, afterMs: number) =>
    setTimer(name, { afterMs }, { type: 'tick', item: `${name} ${afterMs}` });
  const effects = [tick('ü/a', 30), tick('b', 5), tick('b', 20), tick('c', 1), cancelTimer('c'), tick('d', 1000)];
  const replica = running((state) => ({ state, effects }));
  replica.call('run');
  const due = replica.machine.due?.(replica.state);
  expect(due?.atUs).toBe(replica.nowUs + 20_000);
  const { hash } = replica;
  replica.apply('0'.repeat(32) as never, due?.body ?? new Uint8Array(0));
  expect(replica.hash).toBe(hash);
  expect(replica.value).toEqual({ list: [] });
  replica.nowUs += 30_000;
  expect(replica.propose().propose().value).toEqual({ list: ['b 20', 'ü/a 30'] });
});

test('a timer whose command throws is dropped', () => {
  const replica = running(
    (state, { caller }) => caller && { state, effects: [setTimer('a', { at: 0 }, { type: 'run' })] },
  );
  replica.call('run');
  replica.nowUs += 1;
  expect([replica.propose().alerts.length, replica.machine.due?.(replica.state)]).toEqual([1, null]);
});

test("a timer's error is reported, but not as a mistake", () => {
  const replica = running((state, { caller }) =>
    caller ? { state, effects: [setTimer('a', { at: 0 }, { type: 'run' })] } : { error: 'Closed' },
  );
  replica.call('run');
  replica.nowUs += 1;
  const apply = vi.spyOn(replica, 'apply');
  expect(replica.propose().alerts).toEqual([]);
  expect(apply.mock.results[0]?.value.effects).toEqual([
    { type: 'TriggerAlert', alert: 'TimerDeclined', message: expect.stringMatching(/timer "a".*error "Closed"/) },
  ]);
});

describe('messages', () => {
  test('reach only their topic or inbox, in order', () => {
    const effects = [broadcast('ada', 1), sendMessage('ada', 2), broadcast('ada/', 3), broadcast('ada', 4)];
    const replica = running((state) => ({ state, effects }));
    const applied = replica.send(callBody('run', {}), callBody('run', {}));
    const { topic } = unwrap(replica.machine.watch(packStable({ type: 'Inbox', name: 'ada' })));
    expect(replica.machine.messages(applied.effects).topics).toContain(topic);
    expect(replica.read('Topic', 'ada', 1)).toEqual({ messages: [1, 4, 1, 4], through: 3, more: false });
    expect(replica.read('Inbox', 'ada', 2)).toEqual({ messages: [2], through: 3, more: false });
  });

  test('are read in batches, and dropped beyond the history limit', () => {
    const replica = running((state) => ({ state, effects: [broadcast('a', 'x'.repeat(1_000_000))] }));
    for (let i = 0; i < 20; i++) replica.call('run');
    expect(replica.read('Topic', 'a', 4)).toEqual({ type: 'gone', oldest: 5 });
    expect(replica.read('Topic', 'a', 5)).toMatchObject({ through: 6, more: true });
  });
});

describe('a checkpoint', () => {
  const effects = [broadcast('a', 'é'), setTimer('t', { afterMs: 1 }, { type: 'run' })];
  const state = () => ({ list: [-0, '\ud800', { z: undefined, b: 1, a: 2 }, JSON.parse('{"__proto__":1}')] });

  test('restores the state, the timers and the messages exactly', () => {
    const replica = running(() => ({ state: state(), effects }));
    replica.call('run');
    const [before, { hash }, bytes] = [replica.value, replica, replica.checkpoint()];
    replica.state = unwrap(replica.decode(bytes));
    expect(replica.value).toStrictEqual(before);
    expect([replica.hash, replica.checkpoint()]).toEqual([hash, bytes]);
    expect(replica.read('Topic', 'a', 0)).toMatchObject({ messages: ['é'] });
  });

  test('that is truncated is an error, and one of another machine stops the replica', () => {
    const replica = running(() => null);
    const bytes = replica.checkpoint();
    for (let length = 0; length < bytes.length; length++)
      expect(replica.decode(bytes.subarray(0, length)).ok).toBe(false);
    expect(() => running(() => null, { name: 'other' }).decode(bytes)).toThrow(
      'belongs to machine "test", not "other"',
    );
  });

  test('has a hash that covers values, key order, timers and messages', () => {
    const hashOf = (item: unknown, effect?: object): string => {
      const replica = running(() => ({ state: { list: [item] }, effects: effect && [effect] }));
      replica.call('run');
      return replica.hash;
    };
    const items = [1, '1', [], {}, [1], { a: 1, b: 1 }, { b: 1, a: 1 }];
    expect(new Set([...items.map((item) => hashOf(item)), ...effects.map((effect) => hashOf(1, effect))]).size).toBe(9);
  });
});

test('a codec holds any state, and a mutation of it is undone', () => {
  const replica = new TestReplica(
    defineMachine({
      name: 'set',
      version: 1,
      initial: () => new Set<number>(),
      commands: { add: z.object({ n: z.int() }) },
      apply: (set, { n }) => ({ state: (n < 0 ? set : new Set(set)).add(n) }),
      queries: { clear: (set) => set.clear() },
      codec: { encode: (set) => Uint8Array.from(set), decode: (bytes) => new Set(bytes) },
    }),
  ).propose();
  replica.call('add', { n: 5 });
  const earlier = replica.state;
  expect(replica.call('add', { n: -1 })).toContain('apply changed the old state');
  expect(earlier.installed?.held.value).toEqual(new Set([5]));
  replica.query('clear');
  expect(replica.value).toEqual(new Set([5]));
  expect(unwrap(replica.decode(replica.checkpoint())).installed?.held.value).toEqual(new Set([5]));
});

test('a token acts only as its subject and within its role', () => {
  const { machine } = running(() => null, { access: { add: 'admin' } });
  const allows = (grant: Partial<Caller>, message: object): boolean =>
    machine.access.authorize(
      { role: 'write', tenantId: 'all', tables: null, subject: 'ada', ...grant } as Caller,
      message as ClientMessage,
    ).allowed;
  const request = (command: object) => ({ type: 'request', request: { number: 1, body: packStable([command]) } });
  const inbox = (name: string) => ({ type: 'watch', body: packStable({ type: 'Inbox', name }) });
  const ask = { type: 'query', query: { body: packStable({ type: 'Ask', name: 'a', input: null }) } };
  const allowed = [
    allows({}, request(callBody('run', {}))),
    allows({ role: 'admin' }, request(callBody('add', {}))),
    allows({ subject: null }, request(callBody('run', {}, 'anonymous:1'))),
    allows({ role: 'read' }, inbox('ada')),
    allows({ role: 'read' }, ask),
  ];
  const denied = [
    allows({}, request(callBody('run', {}, 'bob'))),
    allows({ subject: null }, request(callBody('run', {}))),
    allows({ role: 'read' }, request(callBody('run', {}))),
    allows({}, request(callBody('add', {}))),
    allows({}, request({ type: 'Compact' })),
    allows({}, inbox('bob')),
    allows({ tenantId: 1 }, ask),
  ];
  expect([allowed.indexOf(false), denied.indexOf(true)]).toEqual([-1, -1]);
});

test("only the operator's commands of the table kernel are admitted", () => {
  const { machine } = running(() => null);
  const admit = (command: object) => machine.admit(packStable([command]), sha256Hasher(packStable([command])));
  expect(admit({ type: 'Checkpoint' }).ok).toBe(true);
  expect(admit({ type: 'CreateTenant', tenantId: 1, name: 'a' })).toMatchObject({
    error: { message: expect.stringContaining('has no tables') },
  });
});

describe('an upgrade', () => {
  const commands = { add: z.object({}) };
  const v1 = defineMachine({ name: 'n', version: 1, initial: () => 0, commands, apply: (n) => ({ state: n + 1 }) });
  const next = (migrate: (n: number) => number[], version = 2, skips: number[] = []) =>
    defineMachine({
      name: 'n',
      version,
      initial: (): number[] => [],
      commands,
      apply: (list) => ({ state: [...list, version] }),
      upgrade: { from: v1, migrate, skips },
    });
  const old = new TestReplica(v1).propose();
  old.call('add');

  test('waits for every member, then takes effect at one position, also on replay', () => {
    let peers: (number | null)[] = [2, 1];
    const v2 = next((n) => [n * 10]);
    const replica = new TestReplica(v2, { peerVersions: () => peers }).replay(old);
    replica.propose().call('add');
    peers = [2, null];
    expect(replica.propose().value).toBe(2);
    // A later module may skip this version.
    peers = [2, 3];
    expect(replica.propose().value).toBe(2);
    peers = [2, 2];
    replica.propose().call('add');
    expect(replica.value).toEqual([20, 2]);
    expect(new TestReplica(v2).replay(replica).hash).toBe(replica.hash);
    expect(() => new TestReplica(v1).replay(replica)).toThrow('needs version 2 of machine "n", but the module has 1');
  });

  const failsAbove = (limit: number) => (n: number) => (n > limit ? [Number.NaN] : [n]);

  test('whose migration fails is not proposed', () => {
    const warnings: string[] = [];
    const replica = new TestReplica(next(failsAbove(0)), { warn: (text) => warnings.push(text) }).replay(old);
    expect(replica.propose().propose().log).toEqual(old.log);
    expect(warnings).toEqual([expect.stringContaining('the migration to version 2 fails')]);
  });

  test('whose migration fails only in the log is skipped by a later version', () => {
    const replica = new TestReplica(next(failsAbove(1))).replay(old);
    const proposed = replica.machine.firstCommand?.(replica.state)?.(0) ?? new Uint8Array(0);
    replica.call('add');
    replica.apply('0'.repeat(32) as never, proposed);
    expect([replica.propose().value, replica.alerts]).toEqual([2, [expect.stringContaining('upgrade.skips: [2]')]]);
    const fixed = new TestReplica(next((n) => [n], 3, [2])).replay(replica);
    expect(fixed.hash).toBe(replica.hash);
    expect(fixed.propose().value).toEqual([2]);
  });
});

test.each([
  [{ name: 'a b' }, 'name must be'],
  [{ version: 0 }, 'version must be'],
  [{ initial: {} }, 'initial must be a function'],
  [{ commands: { add: {} } }, 'commands.add must be a zod schema'],
  [{ access: { other: 'timer' } }, 'access.other is not one of the commands'],
  [{ querys: {} }, 'querys is not an option'],
  [{ upgrade: { from: {}, migrate: () => 0 } }, 'upgrade.from must be a machine named "a"'],
])('defineMachine refuses %j', (change, problem) => {
  const valid = { name: 'a', version: 1, initial: () => 0, commands: {}, apply: () => ({ state: 0 }) };
  expect(() => defineMachine({ ...valid, ...change } as typeof valid)).toThrow(problem);
});

describe('a state that a checkpoint would change', () => {
  const json = (value: unknown) => Buffer.from(JSON.stringify(value));
  const parse = (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString());

  test('is refused if it has a list with named members', () => {
    expect(running(() => ({ state: { list: 'abc'.match(/b/) } })).call('run')).toContain('has named members');
  });

  test('continues as its codec restores it', () => {
    const codec = { encode: ({ list }) => json(list.toSorted()), decode: (bytes) => ({ list: parse(bytes) }) };
    const replica = running(() => ({ state: { list: ['b', 'a'] } }), { codec });
    replica.call('run');
    expect(replica.value).toEqual({ list: ['a', 'b'] });
  });

  test.each([
    ['fails', { encode: json, decode: (bytes) => ({ list: parse(bytes).list.map((n) => n.missing.field) }) }],
    ['writes another format', { encode: ({ list }) => json({ list, format: 2 }), decode: parse }],
  ])('needs the codec that wrote it, not one that %s', (_, edited) => {
    const apply = () => ({ state: { list: [1] } });
    const replica = running(apply, { codec: { encode: json, decode: parse } });
    replica.call('run');
    expect(() => running(apply, { codec: edited }).decode(replica.checkpoint())).toThrow('use the previous codec');
  });

  test.each([
    ['fails', () => JSON.parse('{'), 'JSON'],
    ['gives another state', () => ({ list: [2] }), 'different bytes'],
  ])('is refused if decode %s', (_, decodeOne, text) => {
    const codec = { encode: json, decode: (bytes) => (parse(bytes).list.length === 1 ? decodeOne() : parse(bytes)) };
    const replica = running(() => ({ state: { list: [1] } }), { codec });
    expect(replica.call('run')).toContain(text);
    expect(replica.value).toEqual({ list: [] });
  });
});

test('the names of effects count towards their limit', () => {
  const effects = Array.from({ length: 2_000 }, (_, i) => broadcast(`${i}`.padEnd(1_000, 'x'), 1));
  expect(running((state) => ({ state, effects })).call('run')).toContain('send less in one command');
});
