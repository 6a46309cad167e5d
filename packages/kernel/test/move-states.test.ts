import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  decode,
  encode,
  eraseOutcome,
  hasReclaimableHistory,
  keepsSize,
  moveStatus,
  nextExpiry,
  readPart,
  recomputeStateHash,
  stateHash,
  validate,
  validateInVersion,
  withLeavingFrozen,
  withoutMoves,
} from '../src/index.ts';
import { audit, StoredReplica, valueOf } from './catalog/stored-replica.ts';
import { counters, DeliveryKernel, increment, schedule, start } from './delivery-kernel.ts';

const [first, second] = ['1'.repeat(32), '2'.repeat(32)];
const add = { ...increment, tenantId: 1 };
const freeze = (frozen) => ({ type: 'FreezeTenant', tenantId: 1, frozen });
const command = (step, more = {}, move = first) => ({ type: 'MoveTenant', tenantId: 1, move, step, ...more });

/** Only cluster `a` starts with the tenant. */
class Cluster extends DeliveryKernel {
  peer;

  constructor(name) {
    super(4);
    this.peer = { cluster: name.repeat(32), endpoints: [`ws://${name}`] };
    if (name !== 'a') this.run({ type: 'DeleteTenant', tenantId: 1 });
  }

  get record() {
    return moveStatus(this.state, 1);
  }

  /** Null, or the reason or code of the rejection. */
  step(...given) {
    const { error } = this.run(command(...given));
    return error?.reason ?? error?.code ?? null;
  }

  expectSound() {
    const stored = new StoredReplica(valueOf(decode(encode(this.state))));
    const flat = stored.state;
    stored.restart();
    for (const state of [this.state, flat, stored.state]) {
      expect([stateHash(state), recomputeStateHash(state)]).toEqual(Array(2).fill(stateHash(this.state)));
      expect([audit(state), nextExpiry(state)]).toEqual([{ type: 'whole' }, nextExpiry(this.state)]);
    }
  }
}

/** Starts or continues a move until the copy is current. */
function copy(from, to, move = first) {
  expect([from.step('begin', to.peer, move), to.step('receive', from.peer, move)]).toEqual([null, null]);
  do {
    const { part } = readPart(from.state, 1, to.record.cursor).value;
    expect(to.step('store', { copy: to.record.copy, part }, move)).toBeNull();
  } while (to.record.digest === null);
  return { copy: to.record.copy, digest: to.record.digest };
}

const releaseOf = ({ record: { copy, digest, position, timestamp } }) => ({ copy, digest, position, timestamp });

function release(from, to, move = first) {
  expect(from.step('release', copy(from, to, move), move)).toBeNull();
  return releaseOf(from);
}

const clusters = () => [...'abc'].map((name) => new Cluster(name));

function expectForwarded(at, to) {
  const moved = { code: 'TenantMoved', tenantId: 1, ...to.peer };
  const { digest } = at.state;
  for (const refused of [
    { ...add, idempotencyId: 'used' },
    { type: 'Transaction', tenantId: 1, commands: [increment], idempotencyId: 'new' },
    { type: 'CreateTenant', tenantId: 1, name: 'one', ifNotExists: true },
    { type: 'DeleteTenant', tenantId: 1, ifExists: true },
    { type: 'Query', ...counters },
    freeze(true),
  ])
    expect(at.error(refused)).toMatchObject(moved);
  for (const asked of [{}, { at: 3 }, { table: '$tables' }, { table: '$timers' }, { table: '$tenants' }])
    expect(at.ask({ ...counters, ...asked }).error).toMatchObject(moved);
  expect([at.state.digest, nextExpiry(at.state), at.rows({ table: '$tenants' })]).toEqual([digest, null, []]);
  at.expectSound();
}

/** Gives the tenant more history than is outside the budget. */
function fillHistory(a) {
  const rewrite = (i) => ({ type: 'Upsert', ...counters, row: { id: 1, n: 0, text: String(i % 2).repeat(250_000) } });
  a.run({ type: 'SetRetention', tenantId: 1, retainSeconds: 60 });
  for (let i = 0; a.state.changeBytes < 68_000_000; i++) a.run(rewrite(i));
}

describe('a move', () => {
  test('leaves the tenant, its keys and its timers with one cluster at a time', () => {
    const [a, b] = clusters();
    a.run({ ...add, idempotencyId: 'used' }, schedule('once', { afterMs: 5 }));
    const released = release(a, b);
    expectForwarded(a, b);
    expectForwarded(b, a);
    for (let i = 0; i < 2; i++) expect([b.step('activate', released), a.step('finish')]).toEqual([null, null]);
    expectForwarded(a, b);
    expect([a.state.tenants.size, a.state.tables.size, a.state.usedBytes]).toEqual([0, 0, 0]);
    expect(a.rows({ table: '$moves', where: { tenantId: 1 } })).toEqual([a.record]);
    expect(a.rows({ table: '$moves', orderBy: [{ column: 'tenantId', direction: 'desc' }] })).toEqual([a.record]);
    expect(b.run({ ...add, idempotencyId: 'used' }).isReplay).toBe(true);
    b.fireAll(5);
    expect(b.count).toBe(2);
    b.expectSound();
  });

  test('switches only between equal copies, and never back in time', () => {
    const [a, b] = clusters();
    const stale = copy(a, b);
    a.timestamp += 1_000;
    a.run(add);
    expect([a.step('release', stale), a.step('finish'), a.step('begin', b.peer, second)]).toEqual([
      'digest',
      'phase',
      'phase',
    ]);
    expect(a.error({ type: 'DeleteTenant', tenantId: 1 }).code).toBe('MoveConflict');
    const released = release(a, b);
    const tries = [stale, { copy: 99 }, {}].map((other) => b.step('activate', { ...released, ...other }));
    expect(tries).toEqual(['digest', 'phase', 'clock']);
  });

  test("is not activated before its newest key's time, whichever time the step names", () => {
    const [a, b] = clusters();
    const used = { ...add, idempotencyId: 'used' };
    a.timestamp += 1_000;
    a.run(used);
    const released = { ...release(a, b), timestamp: 0 };
    const early = b.step('activate', released);
    expect([b.run(used).ok, early]).toEqual([false, 'clock']);
    b.timestamp = a.timestamp;
    expect([b.step('activate', released), b.run(used).isReplay]).toEqual([null, true]);
  });

  test('is cancelled after its release only with a discarded copy', () => {
    const [a, b] = clusters();
    const released = release(a, b);
    expect([a.step('cancel'), a.step('cancel', { copy: 99 }), b.step('discard')]).toEqual(['phase', 'phase', null]);
    expect([b.step('activate', released), b.step('receive', a.peer)]).toEqual(['phase', 'phase']);
    expectForwarded(b, a);
    // A stray step of another move does not destroy the evidence.
    b.step('discard', {}, second);
    b.step('discard', { copy: released.copy });
    expect(a.step('cancel', { copy: b.record.copy })).toBeNull();
    expect([a.record, a.run(add).ok]).toEqual([null, true]);
    a.expectSound();
  });

  test('can be finished, but not undone, after the tenant has moved on', () => {
    const [a, b, c] = clusters();
    const released = release(a, b);
    b.step('activate', released);
    expect(b.step('discard')).toBe('phase');
    b.run(command('begin', c.peer, second), command('cancel', {}, second));
    expect(b.record).toMatchObject({ move: first, phase: 'arrived' });
    c.step('activate', release(b, c, second), second);
    b.step('finish', {}, second);
    b.step('discard', { copy: released.copy });
    expect([b.record.copy, b.step('activate', released)]).toEqual([null, null]);
    expectForwarded(b, c);
    a.run(command('finish'), command('redirect', c.peer));
    expectForwarded(a, c);
    expect(a.error(command('forget'), add).code).toBe('TenantNotFound');
  });

  test('loses no write, and never has two writers, however its steps are delayed and repeated', () => {
    const phases = new Set();
    const property = fc.property(
      fc.array(fc.tuple(fc.nat(30), fc.nat(99)), { minLength: 60, maxLength: 60 }),
      (choices) => {
        const [a, b] = clusters();
        const sent = [];
        let writes = 0;
        for (const [choice, pick] of choices) {
          const move = a.record?.move ?? [first, second][pick % 2];
          const send = (at, step, more) => sent.push(() => at.step(step, more, move)) && pick < 80 && sent.at(-1)();
          const { phase, copy, cursor, digest } = b.record?.move === move ? b.record : {};
          const isReleased = a.record?.phase === 'released';
          if (choice < 3) writes += [a, b].filter((at) => at.run(add).ok).length;
          else if (choice < 14) sent[pick % sent.length]?.();
          else if (choice < 16) send(b, 'discard', { copy: a.record?.copy ?? undefined });
          else if (choice < 17 || (phase === 'discarded' && a.record))
            send(a, 'cancel', { copy: (phase === 'discarded' && copy) || undefined });
          else if (a.record === null) send(a, 'begin', b.peer);
          else if (phase === undefined) send(b, 'receive', a.peer);
          else if (phase === 'arrived') send(a, 'finish');
          else if (isReleased) send(b, 'activate', releaseOf(a));
          else if (digest !== null && choice < 27) send(a, 'release', { copy, digest });
          else send(b, 'store', { copy, part: readPart(a.state, 1, cursor).value?.part ?? new Uint8Array(1) });
          const counts = [a, b].filter((at) => at.ask(counters).ok).map(({ count }) => count);
          expect(counts).toEqual(a.record?.phase === 'released' && b.record.phase !== 'arrived' ? [] : [writes]);
          phases.add(`${a.record?.phase} ${b.record?.phase}`);
        }
      },
    );
    fc.assert(property, { numRuns: 40, seed: 1 });
    expect([...phases]).toEqual(expect.arrayContaining(['moved arrived', 'released discarded', 'undefined arriving']));
  });

  test('frees a full cluster', () => {
    const [a, b] = clusters();
    a.run({ type: 'SetBudget', budgetBytes: 1 });
    expect([b.step('activate', release(a, b)), a.step('finish')]).toEqual([null, null]);
    const admitted = [add, command('fence'), command('store')].map((each) => keepsSize(a.state, each));
    expect(admitted).toEqual([true, true, false]);
  });

  test('keeps the history of a fenced tenant from being reclaimed', () => {
    const [a, b] = clusters();
    fillHistory(a);
    const { changeBytes } = a.state;
    a.run(command('begin', b.peer), command('fence', { forMs: 10 }), { type: 'SetBudget', budgetBytes: 1 });
    expect(a.state.changeBytes).toBe(changeBytes);
    a.step('cancel');
    expect(a.state.changeBytes).toBeLessThan(changeBytes);
  });

  test('does not take the history of other tenants in place of its own', () => {
    const [a, b] = clusters();
    const other = { tenantId: 2, table: 'counters' };
    a.run(
      { type: 'CreateTenant', tenantId: 2, name: 'two' },
      { type: 'CreateTable', ...other, columns: { id: 'int' }, primaryKey: ['id'] },
    );
    fillHistory(a);
    const { position } = a.run(command('begin', b.peer), command('fence', { forMs: 10 }));
    a.run(
      { type: 'SetBudget', budgetBytes: a.state.usedBytes + 100_000 },
      { type: 'Insert', ...other, row: { id: 1 } },
    );
    expect(a.read(other, position)).toMatchObject({ type: 'changes', changes: [{ after: { id: 1 } }] });
    expect(hasReclaimableHistory(a.state)).toBe(false);
    a.run({ type: 'SetBudget', budgetBytes: 2 ** 30 }, command('cancel'));
    expect(hasReclaimableHistory(a.state)).toBe(true);
  });

  test('spares the replies of calls in flight from erasure for a while', () => {
    const [a, b] = clusters();
    const reply = a.run({ ...add, returning: ['n'] });
    release(a, b);
    const moved = a.run(command('finish'), add);
    expect(eraseOutcome(a.state, reply, 1)).toBe(reply);
    a.fire(600_000);
    expect(eraseOutcome(a.state, reply, 1).result).toEqual({ erased: true });
    expect(eraseOutcome(a.state, moved)).toBe(moved);
  });
});

test('a fence delays timers until it ends, and rejects nothing', () => {
  const [a, b] = clusters();
  a.run(schedule('once', { afterMs: 5 }), command('begin', b.peer), command('fence', { forMs: 100 }));
  a.expectSound();
  a.fire(99);
  expect([a.count, nextExpiry(a.state), a.run(add).ok]).toEqual([0, start + 100_000, true]);
  a.step('fence', { forMs: 0 });
  expect(a.effects).toContainEqual({ type: 'SetTimer', name: 'expiry', due: start + 5_000 });
});

test('a frozen tenant answers reads, replays and start-up commands, also after a move', () => {
  const [a, b] = clusters();
  const [used, fresh] = ['used', 'new'].map((idempotencyId) => ({ ...add, idempotencyId }));
  const create = { type: 'CreateTable', ...counters, columns: { id: 'int' }, primaryKey: ['id'], ifNotExists: true };
  a.run(used, schedule('once', { afterMs: 0 }), freeze(true));
  b.step('activate', release(a, b));
  b.fire(10);
  for (const refused of [
    fresh,
    { ...create, table: 'other' },
    { type: 'Transaction', tenantId: 1, commands: [increment] },
  ])
    expect(b.error(refused).code).toBe('TenantFrozen');
  expect([b.count, b.run(used).isReplay, b.run(create).ok]).toEqual([1, true, true]);
  expect(b.rows({ table: '$tenants' })).toMatchObject([{ frozen: true }]);
  b.expectSound();
  expect(b.run(freeze(false), fresh)).toMatchObject({ ok: true, isReplay: false });
  b.fireAll(10);
  expect([b.count, b.run(freeze(true), { type: 'DeleteTenant', tenantId: 1 }).ok]).toEqual([3, true]);
});

test('a restore freezes a leaving tenant', () => {
  const [a, b] = clusters();
  copy(a, b);
  a.state = withLeavingFrozen(a.state);
  a.expectSound();
  expect([a.error(add).code, a.run(command('cancel'), freeze(false), add).ok]).toEqual(['TenantFrozen', true]);
});

test.each([copy, release])('a fork forwards no client (%#)', (advance) => {
  const [a, b] = clusters();
  advance(a, b);
  for (const at of [a, b]) {
    at.state = withoutMoves(at.state);
    at.expectSound();
  }
  expect([a.run(add).ok, a.state.tables.size, b.error(add).code]).toEqual([true, 1, 'TenantNotFound']);
});

test.each([
  ['move', command('finish', {}, 'x')],
  ['step', command('constructor')],
  ['copy', command('finish', { copy: 1 })],
  ['idempotencyId', command('finish', { idempotencyId: 'k' })],
  ['part', command('store', { copy: 1, part: 'AA==' })],
  ['forMs', command('fence', { forMs: 5_001 })],
  ['position', command('activate', { copy: 1, digest: '', position: 2 ** 53 - 1, timestamp: 0 })],
  ...[[], ['ws://a\r\nb'], ['a,b'], [1], ['x'.repeat(1_025)]].map((endpoints) => [
    'endpoints',
    command('redirect', { endpoints }),
  ]),
  ['frozen', freeze(undefined)],
])('an invalid %s is named', (path, given) => {
  expect(validate(given).error).toMatchObject({ code: 'InvalidCommand', path });
});

test('protocol version 3 has none of it', () => {
  for (const given of [command('finish'), freeze(true), { type: 'Query', table: '$moves' }])
    expect([3, 4].map((version) => validateInVersion(given, version).ok)).toEqual([false, true]);
  expect(new Cluster('a').askInLog({ table: '$tenants' }, 3).value.rows[0]).not.toHaveProperty('frozen');
});
