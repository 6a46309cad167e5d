import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  applyBatch,
  Auditor,
  type CommandInput,
  decode,
  encode,
  type KernelState,
  nextExpiry,
  recomputeStateHash,
  spentIn,
  stateHash,
  timersWorkMax,
} from '../src/index.ts';
import { accept } from './arbitrary.ts';
import { counters, DeliveryKernel, increment, schedule, start } from './delivery-kernel.ts';

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const columns = { id: 'int', n: 'int', text: 'text?' } as const;
const createTable = (tenantId: number, table: string): CommandInput => ({
  type: 'CreateTable',
  tenantId,
  table,
  columns,
  primaryKey: ['id'],
});
const addTenant = (tenantId: number): CommandInput[] => [
  { type: 'CreateTenant', tenantId, name: `tenant ${tenantId}` },
  createTable(tenantId, 'counters'),
  { type: 'Insert', tenantId, table: 'counters', row: { id: 1, n: 0 } },
];
const fill = (tenantId: number, table: string, count: number, rest = {}, from = 10): CommandInput => ({
  type: 'InsertMany',
  tenantId,
  table,
  rows: range(count).map((i) => ({ id: from + i, n: 0, text: 'some text of an ordinary length' })),
  ...rest,
});
const lock = (tenantId: number, ttlMs: number): CommandInput[] => [
  createTable(tenantId, 'locks'),
  fill(tenantId, 'locks', 1, { ttlMs }),
];
const timers = (count: number, rest = {}): CommandInput[] =>
  range(count).map((i) => schedule(`t${i}`, { afterMs: 1, ...rest }));
const search = {
  type: 'DeleteWhere',
  table: 'counters',
  where: { text: { contains: 'gone', ignoreCase: true } },
} as const;
const missingRow = { type: 'Delete', table: 'counters', key: { id: 9 } } as const;

function readBack(state: KernelState): KernelState {
  const read = decode(encode(state));
  if (!read.ok) throw new Error(read.error);
  return read.value;
}

class Tenants extends DeliveryKernel {
  /** The work of each TimerFired so far. */
  readonly works: number[] = [];

  constructor(version = 3) {
    super(version);
    this.run(...addTenant(2));
  }

  get nowMs(): number {
    return (this.timestamp - start) / 1000;
  }

  size(tenantId: number, table: string): number {
    return Number(this.rows({ tenantId, table, aggregates: { n: 'count' } })[0]?.['n']);
  }

  /** Fires as the primary does, when something is due and at least a millisecond apart. Returns the number of ops. */
  fireUntil(isDone: () => boolean, fromMs = 0): number {
    let ops = 0;
    for (; !isDone(); ops++) {
      const due = nextExpiry(this.state);
      if (due === null || ops === 2_000) throw new Error(`not done after ${ops} ops`);
      this.fire(Math.max(fromMs, this.nowMs + 1, (due - start) / 1000));
      const { opWork, opSurcharge } = spentIn(this.state, this.state.op).writes;
      this.works.push(opWork + opSurcharge);
    }
    return ops;
  }

  fireThrough(ms: number): number {
    return this.fireUntil(() => (nextExpiry(this.state) ?? Number.POSITIVE_INFINITY) > start + ms * 1000);
  }
}

const backlogs: Record<string, readonly CommandInput[]> = {
  timers: timers(1_500),
  expiries: [fill(1, 'counters', 5_000, { ttlMs: 1 })],
  'expiries in many tables': range(100).flatMap((i) => [createTable(1, `t${i}`), fill(1, `t${i}`, 60, { ttlMs: 1 })]),
  'costly timers that fail': [fill(1, 'counters', 10_000), ...timers(20, { commands: [search, missingRow] })],
};

describe.each(Object.keys(backlogs))('beside a backlog of %s', (kind) => {
  const begin = (version: number): Tenants => {
    const kernel = new Tenants(version);
    kernel.run(...lock(1, 2), ...lock(2, 2), schedule('a', { tenantId: 2, afterMs: 2 }), ...(backlogs[kind] ?? []));
    return kernel;
  };
  const isServed = (kernel: Tenants): boolean =>
    kernel.size(2, 'locks') === 0 && kernel.rows({ tenantId: 2, table: 'counters' })[0]?.['n'] === 1;

  test("another tenant's lock and timer wait for one op at most, also if version 2 left the backlog", () => {
    const kernel = begin(2);
    kernel.fire(10);
    kernel.version = 3;
    expect(kernel.fireUntil(() => isServed(kernel))).toBeLessThanOrEqual(2);
    expect(nextExpiry(kernel.state)).toBeLessThan(start + 100_000);
    // The last timer of an op goes beyond the limit, and a costly one here counts 90,000.
    expect(Math.max(...kernel.works)).toBeLessThan(timersWorkMax + 100_000);
  });

  test("the tenant's own lock does not wait", () => {
    const kernel = begin(3);
    kernel.fire(10);
    expect(kernel.size(1, 'locks')).toBe(0);
  });

  test('version 2 keeps one order for all tenants', () => {
    const kernel = begin(2);
    expect(kernel.fireUntil(() => isServed(kernel), 10)).toBeGreaterThan(8);
  });
});

test("after a costly timer, the tenant's timers pause but its locks still expire", () => {
  const nextRunMs = (...others: CommandInput[]): number => {
    const kernel = new Tenants();
    kernel.run(fill(1, 'counters', 10_000), ...timers(2, { commands: [search] }), ...lock(1, 8), ...others);
    kernel.fireThrough(8);
    expect([kernel.size(1, 'locks'), kernel.timers[1]?.['state']]).toEqual([0, 'pending']);
    return ((nextExpiry(kernel.state) ?? 0) - start) / 1000;
  };
  expect(nextRunMs(...lock(2, 60_000))).toBeGreaterThan(4 * nextRunMs());
});

test("without a backlog, a tenant's timers and expiries keep their common order", () => {
  const kernel = new Tenants();
  const renew = (id: number) => [{ type: 'Update', table: 'counters', key: { id }, set: { n: 1 }, expiresAt: null }];
  kernel.run(
    fill(1, 'counters', 2, { ttlMs: 2 }),
    schedule('early', { afterMs: 1, commands: renew(10) }),
    schedule('late', { afterMs: 3, commands: renew(11) }),
  );
  kernel.fire(10);
  expect(kernel.timers).toMatchObject([{ state: 'done' }, { lastError: 'RowNotFound' }]);
});

test('thousands of tenants with a backlog all get a turn within a few ops', () => {
  const kernel = new Tenants();
  const tenantIds = range(2_000).map((i) => i + 3);
  kernel.run(...tenantIds.flatMap((tenantId) => [...addTenant(tenantId), fill(tenantId, 'counters', 8, { ttlMs: 1 })]));
  const sizes = (): number[] =>
    kernel
      .rows({ tenantId: 0, table: '$tenants', limit: 10_000 })
      .slice(2)
      .map((row) => Number(row['rows']));
  expect(kernel.fireUntil(() => kernel.size(2_002, 'counters') < 9, 10)).toBeLessThan(30);
  expect(Math.max(...sizes())).toBeLessThan(9);
  kernel.fireThrough(1_000);
  expect(new Set(sizes())).toEqual(new Set([1]));
  expect(Math.max(...kernel.works)).toBeLessThan(2 * timersWorkMax);
});

describe('under a rate quota', () => {
  const begin = (commands: readonly object[] = [increment]): Tenants => {
    const kernel = new Tenants();
    kernel.run(...timers(1_000, { commands }), ...lock(1, 1_900), {
      type: 'SetQuota',
      tenantId: 1,
      quotaCommandsPerSecond: 100,
    });
    return kernel;
  };
  const runs = (kernel: Tenants): number => kernel.timers.filter((row) => row['runs'] === 1).length;

  test.each([increment, missingRow])(
    'a backlog of $type timers drains at the quota, in a few ops a second',
    (command) => {
      const kernel = begin([command]);
      for (let second = 1; second <= 10; second++) {
        expect(kernel.fireThrough(second * 1000 - 1)).toBeLessThanOrEqual(3);
        expect(runs(kernel)).toBe(second * 100);
      }
    },
  );

  test("the tenant's locks expire on time, and its clients can write", () => {
    const kernel = begin();
    kernel.fireThrough(1_500);
    expect(kernel.run({ ...increment, tenantId: 1 })).toMatchObject({ ok: true });
    kernel.fireThrough(1_899);
    expect([runs(kernel), kernel.size(1, 'locks')]).toEqual([199, 1]);
    kernel.fireThrough(1_900);
    expect(kernel.size(1, 'locks')).toBe(0);
  });

  test('timers that version 2 has postponed still run, once each', () => {
    const kernel = begin();
    kernel.version = 2;
    kernel.fireThrough(2_500);
    kernel.version = 3;
    kernel.fireThrough(15_000);
    expect(kernel.count).toBe(1_000);
  });

  test('deleting a paused tenant leaves nothing', () => {
    const kernel = begin();
    kernel.fireThrough(500);
    kernel.run({ type: 'DeleteTenant', tenantId: 1 }, { type: 'DeleteTenant', tenantId: 2 });
    expect([nextExpiry(kernel.state), kernel.state.usedBytes]).toEqual([null, 0]);
  });
});

test('a state restored before every op schedules the tenants in the same order', () => {
  const tenantId = fc.integer({ min: 1, max: 2 });
  const step = fc.oneof(
    fc
      .tuple(tenantId, fc.nat(300), fc.nat(20))
      .map(([id, count, afterMs]) => timers(count + 1, { tenantId: id, afterMs })),
    fc
      .tuple(tenantId, fc.nat(900), fc.nat(99))
      .map(([id, count, n]) => [fill(id, 'counters', count + 1, { ttlMs: n + 1 }, n * 1000)]),
    fc
      .tuple(tenantId, fc.option(fc.integer({ min: 1, max: 200 })))
      .map(([id, limit]): CommandInput[] => [{ type: 'SetQuota', tenantId: id, quotaCommandsPerSecond: limit }]),
  );
  let paused = 0;
  fc.assert(
    fc.property(fc.array(fc.tuple(step, fc.nat(700)), { minLength: 4, maxLength: 8 }), (steps) => {
      const [kept, restored] = [new Tenants(), new Tenants()];
      for (const [commands, ms] of steps) {
        for (const kernel of [kept, restored]) {
          kernel.run(...commands);
          kernel.fire(kernel.nowMs + ms);
        }
        restored.state = readBack(restored.state);
        const summary = ({ state }: Tenants) => [stateHash(state), state.usedBytes, nextExpiry(state)];
        expect(summary(restored)).toEqual(summary(kept));
        if (kept.state.tenants.ascend().value.pause !== null) paused++;
      }
      expect(recomputeStateHash(kept.state)).toBe(stateHash(kept.state));
      const auditor = new Auditor();
      let audit = auditor.next(kept.state);
      while (audit.type === 'more') audit = auditor.next(kept.state);
      expect(audit).toEqual({ type: 'whole' });
    }),
    { numRuns: 6, seed: 20261226 },
  );
  expect(paused).toBeGreaterThan(5);
});

describe('in one op', () => {
  /** Whether each command succeeded. */
  function runTogether({ state, timestamp, version }: Tenants, commands: readonly object[]): boolean[] {
    const entry = { op: state.op + 1, timestamp, version, session: 7 };
    const entries = commands.map((command, i) => ({
      ...entry,
      position: state.position + 1 + i,
      command: accept(command),
    }));
    return applyBatch(state, entries).outcomes.map(({ ok }) => ok);
  }
  const searches = (tenantId: number, count: number): object[] => range(count).map(() => ({ ...search, tenantId }));
  const begin = (version: number): Tenants => {
    const kernel = new Tenants(version);
    kernel.run(fill(1, counters.table, 10_000), fill(2, counters.table, 10_000));
    return kernel;
  };

  test.each([
    [2, false],
    [3, true],
  ])("under version %i, a tenant's bulk write runs after another has used up the limit: %s", (version, runs) => {
    expect(runTogether(begin(version), [...searches(1, 30), ...searches(2, 1)]).slice(-2)).toEqual([false, runs]);
  });

  const ran = (version: number, commands: readonly object[]): number =>
    runTogether(begin(version), commands).filter(Boolean).length;

  test('costly conditions count, but plain updates no more than before', () => {
    expect([2, 3].map((version) => ran(version, searches(1, 15)))).toEqual([15, 10]);
    const updates = range(30).map(() => ({ type: 'UpdateWhere', ...counters, where: {}, set: { n: 1 }, limit: 1_000 }));
    expect(ran(3, updates)).toBe(ran(2, updates));
  });

  test('alternating tenants cannot renew the limit for ever', () => {
    expect(
      ran(
        3,
        range(15).flatMap(() => [...searches(1, 1), ...searches(2, 1)]),
      ),
    ).toBeLessThanOrEqual(20);
  });

  test('a transaction that version 2 accepts is accepted', () => {
    const transaction = { type: 'Transaction', tenantId: 1, commands: searches(1, 19) };
    expect([2, 3].flatMap((version) => runTogether(begin(version), [transaction]))).toEqual([true, true]);
  });
});

test.each([
  [3, true, 20],
  [4, false, 20],
  [4, true, 5],
])('in version %d, with a lock of another tenant: %s, a turn takes %d thousand units', (version, hasLock, work) => {
  const kernel = new Tenants(version);
  kernel.run(...(hasLock ? lock(2, 60_000) : []), fill(1, 'counters', 1_000, { ttlMs: 1 }));
  kernel.fireThrough(1_000);
  expect(Math.round(kernel.works[0] / 1_000)).toBe(work);
});
