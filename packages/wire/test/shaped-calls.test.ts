import { encodeUtf8, type Grant, ok, protocolVersion, requestBodyBytesMax, sha256Hasher } from '@kimberlite/base';
import { commandHash, conditionsMax, stateHash } from '@kimberlite/kernel';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { rawCommand } from '../../kernel/test/arbitrary.ts';
import { compactItemBytesMax } from '../src/client/commands.ts';
import {
  decodeCommands,
  decodeOutcomes,
  encodeCommand,
  encodeCommands,
  encodeCompactCommand,
  encodeShapedCommand,
  joinCommands,
  readCommands,
  validate,
} from '../src/index.ts';
import { applyBody, damage, machine, withTables } from './compact-calls.ts';
import { dataCommand } from './data-commands.ts';

const seed = 36_001;
const newest = (command) => encodeShapedCommand(command, undefined, true, protocolVersion);
const shaped = (command): Uint8Array => newest(command) ?? expect.unreachable();
const upsert = (row, more = {}) => ({ type: 'Upsert', tenantId: 1, table: 't', row, ...more });
const add = (id, where) => ({ type: 'Increment', tenantId: 1, table: 't', key: { id }, add: { n: 1 }, where });
const transaction = (...commands) => ({ type: 'Transaction', tenantId: 1, commands });

function normal(command) {
  const valid = validate(command);
  return valid.ok ? valid.value : expect.unreachable(valid.error.message);
}

/** As the SDK encodes them. */
const shapedBody = (commands) =>
  joinCommands(commands.map((command) => newest(command) ?? encodeCommand(normal(command))));
const msgpackBody = (commands) => encodeCommands(commands.map(normal));

function run(bodies: readonly Uint8Array[], version: number = protocolVersion) {
  let state = withTables();
  const outcomes = bodies.map((body) => {
    const applied = applyBody(state, body, version);
    state = applied.state;
    return decodeOutcomes(machine.restoreReply(applied.storedReply ?? applied.reply));
  });
  return { outcomes, hash: stateHash(state) };
}

const batch = fc.array(
  dataCommand.filter((command) => validate(command).ok),
  { minLength: 1, maxLength: 12, size: 'max' },
);
const rows = [0, 1, 2].map((id) => upsert({ id, n: id, s: 'a' }));

/** A body with one call, from the texts of its shapes and the bytes after its tenant id. */
function bodyOf(shapes: readonly unknown[], values: readonly number[]): Uint8Array {
  const texts = shapes.map((shape) => encodeUtf8(typeof shape === 'string' ? shape : JSON.stringify(shape)));
  const heading = texts.flatMap((text) => [text.length >> 8, text.length & 255, ...text]);
  return Uint8Array.of(0xc1, 0xff, 2, texts.length, ...heading, 0, 0, 0, 0, 0, 0, 0, 1, ...values);
}

describe('shaped calls', () => {
  it('encode only valid commands, of every data type, and decode to the same command and hash', () => {
    const types = new Set();
    const commands = [dataCommand, rawCommand].flatMap((each) => fc.sample(each, { seed, numRuns: 4000 }));
    for (const command of commands) {
      const call = newest(command);
      if (call === null) continue;
      const valid = normal(command);
      const body = joinCommands([call]);
      const decoded = decodeCommands(body).value;
      // Compared through MessagePack, which also turns -0 into 0.
      expect(decodeCommands(msgpackBody(decoded))).toEqual(decodeCommands(msgpackBody([valid])));
      expect(commandHash(readCommands(body).value.commands[0])).toEqual(commandHash(valid));
      expect(compactItemBytesMax(call)).toBeGreaterThanOrEqual(body.length - 2);
      types.add(valid.type);
    }
    expect(types.size).toBe(18);
  });

  it('give the same outcomes and state as MessagePack, admitted here or not', () => {
    const codes = new Set();
    const property = fc.property(fc.array(batch, { maxLength: 4 }), fc.boolean(), (drawn, isAdmitted) => {
      const batches = [rows, ...drawn];
      const bodies = batches.map(shapedBody);
      if (isAdmitted) for (const body of bodies) expect(machine.admit(body, sha256Hasher(body)).ok).toBe(true);
      const result = run(bodies);
      expect(result).toEqual(run(batches.map(msgpackBody)));
      for (const outcome of result.outcomes.flatMap(({ value }) => value)) codes.add(outcome.error?.code ?? 'ok');
    });
    fc.assert(property, { seed, numRuns: 250 });
    expect([...codes]).toEqual(expect.arrayContaining(['ok', 'PreconditionFailed', 'TypeMismatch', 'ColumnNotFound']));
  });

  it('are refused when damaged, or else mean what their MessagePack form means', () => {
    let accepted = 0;
    const bodies = fc.sample(batch, { seed, numRuns: 300 }).map((commands) => shapedBody(commands.slice(0, 2)));
    const property = fc.property(
      fc.constantFrom(...bodies.filter((body) => body[1] === 0xff)),
      damage,
      (intact, change) => {
        const body = change(intact);
        if (!readCommands(body).ok) return;
        accepted++;
        const start = msgpackBody(rows);
        expect(run([start, body])).toEqual(run([start, msgpackBody(decodeCommands(body).value)]));
      },
    );
    fc.assert(property, { seed, numRuns: 6000 });
    expect(accepted).toBeGreaterThan(200);
  });

  const cancel = { type: 'Cancel', timer: 'x' };
  const timer = [6, 0, 0, 0, 1, 120];
  const envelope = { type: 'Transaction', commands: [] };
  const zero = [3, 0, 0, 0, 0, 0, 0, 0, 0];
  const row = { type: 'Upsert', table: 't', row: { j: 1 } };
  const guarded = (where) => ({ type: 'Increment', table: 't', key: { id: 1 }, add: { n: 1 }, where });
  const calling = { type: 'Schedule', timer: 'x', afterMs: 0, call: { name: 'f', input: 'x' } };
  const reading = { type: 'Transaction', result: 'x', reads: [] };
  const readOf = (tenantId) => ({ query: { tenantId, table: 't' }, digest: 0 });
  const name = (text: string) => [0, 0, 0, encodeUtf8(text).length, ...encodeUtf8(text)];

  it.each([
    ['a part', [envelope, cancel], [0, 0, 1, 1, ...timer]],
    ['a record', [row], [0, 9, 0, 0, 0, 2, ...name('😀'), 0, ...name('\uffff'), 0]],
    ['a call', [calling], [0, ...timer, ...zero, ...timer]],
    ['a read of a query', [reading, readOf(1)], [0, ...timer, 0, 1, 1, ...zero]],
    ['a guard', [guarded({ n: 1 })], [0, ...zero, ...zero, 0]],
  ])('accept %s', (_name, shapes, values) => {
    expect(readCommands(bodyOf(shapes, values)).ok).toBe(true);
  });

  it.each([
    ['a shape that is not JSON', ['{"type"'], [0]],
    ['a command that is no data command', [{ type: 'Checkpoint' }], [0]],
    ['a tenant in a shape', [{ ...cancel, tenantId: 2 }], [0, ...timer]],
    ['a transaction without commands', [envelope], [0, 0, 0]],
    ['a transaction in a transaction', [envelope, cancel], [0, 0, 1, 0, 0, 1, 1, ...timer]],
    ['a part with an idempotency key', [envelope, { ...cancel, idempotencyId: 'x' }], [0, 0, 1, 1, ...timer, ...timer]],
    ['a precondition as a command', [{ table: 't', key: { id: 1 } }], [0, ...zero]],
    ['a call beside preconditions', [{ ...calling, if: [] }], [0, ...timer, ...zero, ...timer, 0, 0]],
    ['a read in another tenant', [reading, readOf(2)], [0, ...timer, 0, 1, 1, ...zero]],
    ['a read by key as a command', [{ type: 'Get', table: 't', key: { id: 1 } }], [0, ...zero]],
    ['a shape that the heading lacks', [cancel], [1, ...timer]],
    ['an option out of range', [{ ...row, ttlMs: 1 }], [0, 0, ...zero]],
    ['a null to add', [guarded({})], [0, ...zero, 0]],
    ['a record as an operand', [guarded({ n: 1 })], [0, ...zero, ...zero, 9, 0, 0, 0, 0]],
    ['a list of operands without in', [guarded({ j: [1] })], [0, ...zero, ...zero, 0]],
    ['names out of order', [row], [0, 9, 0, 0, 0, 2, ...name('\uffff'), 0, ...name('😀'), 0]],
    ['a name twice', [row], [0, 9, 0, 0, 0, 2, ...name('a'), 0, ...name('a'), 0]],
    ['the name __proto__', [row], [0, 9, 0, 0, 0, 1, ...name('__proto__'), 0]],
    ['bytes in a list', [row], [0, 8, 0, 0, 0, 1, 7, 0, 0, 0, 0]],
    ['lists nested 33 deep', [row], [0, ...Array(33).fill([8, 0, 0, 0, 1]).flat(), 0]],
    ['a list longer than the body', [row], [0, 8, 255, 255, 255, 255, 0]],
  ])('refuse %s', (_name, shapes, values) => {
    expect(readCommands(bodyOf(shapes, values)).ok).toBe(false);
  });

  it('share the limit on conditions among the preconditions of a transaction', () => {
    const list = (value) => ({ in: Array(conditionsMax / 4).fill(value) });
    const condition = { table: 't', key: { id: 1 }, where: { n: list(null), id: list(null) } };
    const call = (count) => encodeShapedCommand({ ...transaction(cancel), if: Array(count).fill(condition) });
    expect([call(2) === null, call(3) === null]).toEqual([false, true]);
    const shapes = [{ ...envelope, if: [] }, cancel, { ...condition, where: { n: list(1), id: list(1) } }];
    const item = [2, ...zero, ...Array(conditionsMax / 2).fill(0)];
    const read = (count) =>
      readCommands(bodyOf(shapes, [0, 0, 1, 1, ...timer, 0, count, ...Array(count).fill(item).flat()]));
    expect([read(2).ok, read(3).ok]).toEqual([true, false]);
  });

  it('count a shape each time that it is used, so that a short request cannot stand for unbounded work', () => {
    const wide = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`c${i}`.padEnd(60, '_'), null]));
    const insert = (count) => ({ type: 'InsertMany', tenantId: 1, table: 't', rows: Array(count).fill(wide) });
    expect(encodeShapedCommand(insert(200))).toBeNull();
    const call = shaped(insert(100));
    expect(2 * compactItemBytesMax(call)).toBeGreaterThan(requestBodyBytesMax);
    expect([[call], [call, call]].map((calls) => readCommands(joinCommands(calls)).ok)).toEqual([true, false]);
  });

  it('count each definition of a shape, used or not', () => {
    const call = bodyOf([cancel, ...Array(254).fill({ row: {} })], [0, ...timer]).slice(2);
    const read = (count) =>
      readCommands(
        Uint8Array.from([
          0xc1,
          0xff,
          ...Array(count)
            .fill([...call])
            .flat(),
        ]),
      );
    expect([read(30).ok, read(40).ok]).toEqual([true, false]);
  });

  it('are estimated to cost no less than their MessagePack form, however short their body', () => {
    const wide = { or: Array(1300).fill({}), id: 1 };
    const search = { type: 'DeleteWhere', table: 't', where: wide };
    const schedule = {
      type: 'Schedule',
      timer: 'a',
      afterMs: 1,
      if: [{ table: 't', key: { id: 1 }, where: wide }],
      commands: [cancel],
    };
    const commands = [transaction(...Array(60).fill(search)), ...Array(60).fill({ ...schedule, tenantId: 1 })];
    const costs = (body) => {
      const request = { body, checksum: sha256Hasher(body) };
      const { bytes } = machine.heapModel.budgetGrowth(withTables(), request);
      return { work: machine.weigh(withTables(), request).work, budget: bytes.at(-1) };
    };
    const body = joinCommands(commands.map(shaped));
    const [short, long] = [body, msgpackBody(commands)].map(costs);
    expect(body.length).toBeLessThan(20_000);
    expect(short.work).toBeGreaterThanOrEqual(long.work);
    expect(short.budget).toBeGreaterThanOrEqual(long.budget);
    // Each empty object takes 56 bytes, and 8 more in its list.
    expect(readCommands(body).value.heapBytes).toBeGreaterThan(60 * 1300 * 64);
  });

  it('name their shapes once, and are answered with a few bytes per transaction', () => {
    const commands = Array.from({ length: 100 }, (_, i) => transaction(add(0, { n: { gte: -i } }), add(1, undefined)));
    const body = shapedBody([...rows, ...commands]);
    expect(body.length).toBeLessThan(100 * 70);
    expect(applyBody(withTables(), body, 3).reply.length).toBeLessThan(450);
  });

  it('compile a guard again after its table is altered', () => {
    const alter = (change) => ({ type: 'AlterTable', tenantId: 1, table: 't', ...change });
    const guardedByText = add(1, { s: 'a' });
    const commands = [
      ...rows,
      guardedByText,
      alter({ drop: ['s'] }),
      guardedByText,
      alter({ add: { s: 'text?' } }),
      guardedByText,
    ];
    const codes = run([shapedBody(commands)]).outcomes[0].value.map(({ error }) => error?.code);
    expect(codes.slice(3)).toEqual([undefined, undefined, 'ColumnNotFound', undefined, 'PreconditionFailed']);
  });

  it('survive more shapes than the caches hold', () => {
    for (let round = 0; round < 12; round++) {
      const commands = Array.from({ length: 500 }, (_, i) => upsert({ [`c${round}_${i}`]: i }));
      expect(decodeCommands(shapedBody(commands))).toEqual(ok(commands));
    }
  });

  it('are not confused by a getter that issues another call, throws, or contains itself', () => {
    const nesting = {
      get id() {
        return encodeShapedCommand(upsert({ s: 'inner' })) === null ? 1 : 2;
      },
    };
    expect(decodeCommands(joinCommands([shaped(upsert(nesting))]))).toEqual(ok([upsert({ id: 1 })]));
    const cycle = { and: [] };
    cycle.and.push(cycle, cycle);
    const throwing = {
      get id() {
        throw new Error('no');
      },
    };
    expect([upsert(throwing), upsert({ j: cycle }), add(1, cycle)].map((each) => encodeShapedCommand(each))).toEqual([
      null,
      null,
      null,
    ]);
  });

  it('share a request and idempotency keys with the other forms', () => {
    const command = upsert({ s: 'é', id: 1n, j: { b: [1], a: null } });
    const once = { ...upsert({ id: 2 }), idempotencyId: 'twice' };
    const calls = [
      encodeCommand(normal({ ...command, idempotencyId: 'once' })),
      encodeShapedCommand(command, 'once'),
      encodeCompactCommand(once),
      shaped(once),
    ];
    expect(run([joinCommands(calls)]).outcomes[0].value.map(({ isReplay }) => isReplay)).toEqual([
      false,
      true,
      false,
      true,
    ]);
  });

  it('are unreadable under protocol version 2, as they are to its release', () => {
    const body = shapedBody(rows);
    machine.admit(body, sha256Hasher(body));
    expect([2, 3].map((version) => machine.isPremature(body, version))).toEqual([true, false]);
    expect(run([body], 2).outcomes).toMatchObject([ok([{ error: { code: 'InvalidCommand' } }])]);
  });

  it.each([
    ['a call', calling],
    ['a read of a query', { ...reading, reads: [{ query: { tenantId: 7, table: 't', where: { n: 5 } }, digest: 3 }] }],
    ['a read of a version', { ...reading, reads: [{ table: 't', key: { id: 1 }, version: 4 }] }],
    ['a condition on related rows', { type: 'DeleteWhere', table: 't', where: { u: { some: { n: 5 } } } }],
  ])('have a shape for %s only from protocol version 4', (_name, given) => {
    const command = normal({ tenantId: 7, ...given });
    expect(encodeShapedCommand(command)).toBeNull();
    const body = joinCommands([shaped(command)]);
    expect(decodeCommands(body)).toEqual(ok([command]));
    const isRead = (version) => run([body], version).outcomes[0].value[0].error.code !== 'InvalidCommand';
    expect([3, 4].map(isRead)).toEqual([false, true]);
  });

  it('are authorized part by part', () => {
    const grant: Grant = { role: 'write', tenantId: 1, tables: ['t', 'news'] };
    const verdict = (commands) => {
      const body = joinCommands(commands.map(shaped));
      const request = { session: 1, number: 1, floor: 1, checksum: sha256Hasher(body), body };
      return machine.access.authorize(grant, { type: 'request', request });
    };
    const own = transaction(add(1, {}), { type: 'Publish', topic: 'news', message: 1 });
    expect(verdict([own, own]).allowed).toBe(true);
    for (const other of [
      { ...upsert({ id: 1 }), tenantId: 2 },
      transaction(add(1, {}), { ...add(1, {}), table: 'u' }),
      { ...own, if: [{ table: 'u', key: { id: 1 } }] },
      transaction({ type: 'Publish', topic: 'other', message: 1 }),
    ]) {
      expect(verdict([own, other, own])).toMatchObject({ allowed: false, commands: [1] });
    }
  });
});
