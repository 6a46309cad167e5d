import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { CommandInput, KernelState } from '../src/index.ts';
import { query, refounded, rowsExaminedMax, validateQuery } from '../src/index.ts';
import { Kernel } from './kernel.ts';

const table = 't';
const create = (name = table): CommandInput => ({
  type: 'CreateTable',
  tenantId: 1,
  table: name,
  columns: { id: 'int', text: 'text?' },
  primaryKey: ['id'],
});

const asked = (raw: object) => {
  const valid = validateQuery({ tenantId: 1, table, select: ['id', 'text', '$version'], ...raw });
  if (!valid.ok) throw new Error(valid.error.message);
  return valid.value;
};

const id = fc.integer({ min: 0, max: 12 });
const change: fc.Arbitrary<CommandInput> = fc.oneof(
  fc
    .record({ id, text: fc.string({ maxLength: 3 }) })
    .map((row) => ({ type: 'Upsert', tenantId: 1, table, row }) as const),
  id.map((key) => ({ type: 'Delete', tenantId: 1, table, key: { id: key } }) as const),
  id.map((of) => ({ type: 'Upsert', tenantId: 1, table: 'other', row: { id: of } }) as const),
);

describe('a query of the past', () => {
  it('returns what the same query returned then, at every position and time', () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(change, fc.integer({ min: 0, max: 2 })), { maxLength: 60 }), (changes) => {
        const kernel = new Kernel();
        kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create(), create('other'), {
          type: 'CreateIndex',
          tenantId: 1,
          table,
          index: 'byText',
          columns: ['text'],
        });
        const states: KernelState[] = [kernel.state];
        for (const [command, later] of changes) {
          kernel.timestamp += later;
          kernel.run(command);
          states.push(kernel.state);
        }
        const throughIndex = [
          { where: { text: { gte: 'a' } }, orderBy: ['text'] },
          { where: { text: '' } },
          { orderBy: [{ column: 'text', direction: 'desc' }], limit: 3 },
          { where: { text: { lt: 'a' } }, aggregates: { n: 'count' }, select: ['n'] },
          { aggregates: { last: { max: 'text' } }, select: ['last'] },
          { where: { or: [{ id: 1 }, { text: '' }] } },
        ];
        for (const by of [{}, ...throughIndex.map((each) => ({ explain: true, ...each }))]) {
          states.forEach((state, i) => {
            const then = query(state, asked(by));
            const rows = then.ok ? then.value.rows : [];
            const past = query(kernel.state, asked({ ...by, at: state.position }));
            expect(past).toMatchObject({ ok: true, value: { rows, position: state.position } });
            expect(past).toMatchObject({
              value: { ...(then.ok && then.value.plan && { plan: { access: then.value.plan.access } }) },
            });
            const isLast = states[i + 1]?.timestamp !== state.timestamp;
            if (isLast)
              expect(query(kernel.state, asked({ ...by, at: { timestamp: state.timestamp } }))).toMatchObject({
                value: { rows },
              });
          });
        }
      }),
      { numRuns: 60 },
    );
  });

  describe('with an index', () => {
    const index: CommandInput = { type: 'CreateIndex', tenantId: 1, table, index: 'byText', columns: ['text'] };
    const put = (id: number, text: string): CommandInput => ({ type: 'Upsert', tenantId: 1, table, row: { id, text } });
    const started = (...commands: CommandInput[]): Kernel => {
      const kernel = new Kernel();
      kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create(), ...commands);
      return kernel;
    };

    it('examines only the matching rows, except in the log', () => {
      const kernel = started(index, ...Array.from({ length: 500 }, (_, id) => put(id, `t${id}`)));
      const past = asked({ at: kernel.state.position, where: { text: 't7' }, explain: true });
      kernel.run(put(7, 'moved'), put(8, 't7'));
      const rows = [{ id: 7, text: 't7' }];
      expect(query(kernel.state, past)).toMatchObject({ value: { rows, plan: { access: 'index', examined: 3 } } });
      for (const version of [2, 3]) {
        const plan = { access: 'scan', examined: 502 };
        expect(query({ ...kernel.state, version }, past)).toMatchObject({ value: { rows, plan } });
      }
    });

    it('finds rows that a later unique index could not hold', () => {
      const kernel = started(put(1, 'a'), put(2, 'a'), put(3, 'x'.repeat(5_000)));
      const at = kernel.state.position;
      kernel.run(put(3, 'c'), put(2, 'b'), { ...index, unique: true });
      const found = (position: number) => query(kernel.state, asked({ at: position, where: { text: { gte: 'a' } } }));
      for (const position of [at, at + 1]) {
        expect(found(position)).toMatchObject({ value: { rows: [{ text: 'a' }, { text: 'a' }, { id: 3 }] } });
      }
    });

    it('pages through rows that have changed many times since', () => {
      const ids = Array.from({ length: 12 }, (_, id) => id);
      const kernel = started(index, ...ids.map((id) => put(id, id % 2 === 0 ? 'even' : 'odd')));
      const at = kernel.state.position;
      // Row -1 is newer than the snapshot, and below every cursor.
      for (let round = 0; round < 200; round++) kernel.run(...[-1, ...ids].map((id) => put(id, `${round}`.repeat(20))));
      const found: unknown[] = [];
      let cursor: string | undefined;
      do {
        const page = query(kernel.state, asked({ at, where: { text: { lt: 'f' } }, limit: 2, cursor }));
        if (!page.ok) throw new Error(page.error.message);
        found.push(...page.value.rows.map((row) => row['id']));
        cursor = page.value.cursor;
      } while (cursor !== undefined);
      expect(found).toEqual([0, 2, 4, 6, 8, 10]);
    });
  });

  it('rejects a trimmed position with the oldest available one, and a future position as retryable', () => {
    const kernel = new Kernel();
    kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create());
    kernel.run({ type: 'SetRetention', tenantId: 1, retainBytes: 1_000, retainSeconds: null });
    const text = 'x'.repeat(1_000);
    for (let i = 0; i < 300; i++) kernel.run({ type: 'Upsert', tenantId: 1, table, row: { id: i, text } });
    const gone = query(kernel.state, asked({ at: 4 }));
    expect(gone).toMatchObject({ ok: false, error: { code: 'PositionUnavailable', retryable: false } });
    if (gone.ok || gone.error.code !== 'PositionUnavailable' || gone.error.oldest === null) throw new Error('expected');
    expect(query(kernel.state, asked({ at: gone.error.oldest, limit: 1 }))).toMatchObject({ ok: true });
    expect(query(kernel.state, asked({ at: gone.error.oldest - 1, limit: 1 }))).toMatchObject({ ok: false });
    expect(query(kernel.state, asked({ at: { timestamp: 1 } }))).toMatchObject({ ok: false });
    const ahead = query(kernel.state, asked({ at: kernel.state.position + 1 }));
    expect(ahead).toMatchObject({ ok: false, error: { code: 'PositionUnavailable', retryable: true, oldest: null } });
  });

  it('undoes any number of changes, except in the log, where it suggests a later moment', () => {
    const kernel = new Kernel();
    kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create());
    kernel.run({ type: 'SetRetention', tenantId: 1, retainBytes: 60_000_000, retainSeconds: null });
    const change: CommandInput = { type: 'Upsert', tenantId: 1, table, row: { id: 1 } };
    kernel.run(...Array.from({ length: rowsExaminedMax + 1 }, () => change));
    const inLog = { ...kernel.state, version: 2 };
    expect(query(kernel.state, asked({ at: 3 }))).toMatchObject({ value: { rows: [] } });
    expect(query(inLog, asked({ at: 3, where: { id: 1 } }))).toMatchObject({
      ok: false,
      error: { code: 'QueryTooExpensive', message: expect.stringMatching(/use a later "at"$/) },
    });
    expect(query(inLog, asked({ at: 4, where: { id: 1 } }))).toMatchObject({ ok: true });
  });

  it('does not confuse a table with an earlier one of the same name', () => {
    const kernel = new Kernel();
    kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create(), {
      type: 'Insert',
      tenantId: 1,
      table,
      row: { id: 1 },
    });
    kernel.run({ type: 'DropTable', tenantId: 1, table }, create());
    expect(query(kernel.state, asked({ at: 3 }))).toMatchObject({ ok: false, error: { code: 'TableNotFound' } });
    expect(query(kernel.state, asked({ at: 5 }))).toMatchObject({ ok: true, value: { rows: [] } });
  });

  it('rejects a position that the old cluster issued after the restored backup', () => {
    const kernel = new Kernel();
    const row = (id: number): CommandInput => ({ type: 'Insert', tenantId: 1, table, row: { id } });
    kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create(), row(1));
    const backup = kernel.state;
    kernel.run(row(2));
    const lost = kernel.state.position;
    expect(query(kernel.state, asked({ at: lost }))).toMatchObject({ value: { rows: [{ id: 1 }, { id: 2 }] } });
    kernel.state = refounded(backup);
    kernel.run(row(3));
    expect(query(kernel.state, asked({ at: lost }))).toMatchObject({ ok: false });
  });

  it('finds no table before its creation, and returns a position that can be queried again', () => {
    const kernel = new Kernel();
    const other = { tenantId: 1, table: 'other' } as const;
    kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create('other'));
    const at = { timestamp: kernel.timestamp };
    kernel.timestamp += 10;
    kernel.run({ type: 'Insert', ...other, row: { id: 1 } }, create());
    const quiet = { timestamp: kernel.timestamp + 5 };
    kernel.timestamp += 10;
    kernel.run({ type: 'Insert', tenantId: 1, table, row: { id: 1 } });
    expect(query(kernel.state, asked({ at }))).toMatchObject({ ok: false, error: { code: 'TableNotFound' } });
    const empty = query(kernel.state, asked({ at: quiet }));
    if (!empty.ok) throw new Error(empty.error.message);
    expect(empty.value.rows).toEqual([]);
    expect(query(kernel.state, asked({ at: empty.value.position }))).toMatchObject({ ok: true, value: { rows: [] } });
  });

  it('rejects a future time, and accepts any time since the last change', () => {
    const kernel = new Kernel();
    kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' }, create());
    const { timestamp } = kernel.state;
    const later = asked({ at: { timestamp: timestamp + 100 } });
    const unavailable = { ok: false, error: { code: 'PositionUnavailable', retryable: true } };
    expect(query(kernel.state, later, timestamp + 99)).toMatchObject(unavailable);
    expect(query(kernel.state, later, timestamp + 100)).toMatchObject({ ok: true, value: { rows: [] } });
    // In the log it is the time of the query's own op.
    kernel.timestamp += 99;
    expect(kernel.run({ type: 'Query', ...later })).toMatchObject(unavailable);
    kernel.timestamp += 1;
    expect(kernel.run({ type: 'Query', ...later })).toMatchObject({ ok: true });
  });

  it.each([1.5, -1, 'yesterday', {}, { position: 1, timestamp: 1 }, null, true])('%j is an invalid moment', (at) => {
    expect(validateQuery({ tenantId: 1, table, at })).toMatchObject({ ok: false, error: { path: 'at' } });
  });

  it('takes a position, a time as text, and its own output', () => {
    const time = { timestamp: Date.UTC(2026, 0, 31, 12) * 1000 };
    expect(asked({ at: '2026-01-31T12:00:00Z' }).at).toEqual(time);
    expect(asked({ at: time }).at).toEqual(time);
    expect(asked({ at: 7 }).at).toEqual({ position: 7 });
    expect(validateQuery({ tenantId: 1, table: '$tables', at: 1 }).ok).toBe(false);
  });
});
