import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  applyBatch,
  applyCommitted,
  type Effect,
  expiredRowsMax,
  initialState,
  type KernelState,
  type LoggedCommand,
  nextExpiry,
  query,
  validate,
} from '../src/index.ts';
import { accept, commands, committed } from './arbitrary.ts';

const timerFired: LoggedCommand = { type: 'TimerFired' };
const second = 1_000_000;

/** A state with a table `t`, and commands applied to it at chosen times, in seconds. */
class Clocked {
  state: KernelState = initialState();

  constructor() {
    this.at(1, { type: 'CreateTenant', tenantId: 1, name: 'one' });
    this.at(1, { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int', v: 'int?' }, primaryKey: ['id'] });
  }

  at(seconds: number, raw: unknown): readonly Effect[] {
    const command = raw === timerFired ? timerFired : accept(raw);
    const { position, op } = this.state;
    const session = command === timerFired ? 0 : 7;
    const entry = { position: position + 1, op: op + 1, timestamp: seconds * second, session, command };
    const applied = applyCommitted(this.state, entry);
    if (!applied.ok) throw new Error(applied.error.message);
    this.state = applied.state;
    return applied.effects;
  }

  rows(): unknown {
    const answer = query(this.state, { tenantId: 1, table: 't', select: ['id', '$expiresAt'] });
    return answer.ok ? answer.value.rows : answer.error;
  }
}

const insert = (id: number, when: object) => ({ type: 'Insert', tenantId: 1, table: 't', row: { id }, ...when });

test('a row expires when a timer fires at or after its time, and not before', () => {
  const clocked = new Clocked();
  expect(clocked.at(10, insert(1, { ttlMs: 5000 }))).toMatchObject([
    { type: 'WriteToLog' },
    { type: 'SetTimer', due: 15 * second },
    { type: 'NotifyClient' },
  ]);
  clocked.at(10, insert(2, { expiresAt: 12 * second }));
  clocked.at(10, insert(3, {}));
  clocked.at(11, timerFired);
  expect(clocked.rows()).toEqual([
    { id: 1, $expiresAt: 15 * second },
    { id: 2, $expiresAt: 12 * second },
    { id: 3, $expiresAt: null },
  ]);
  expect(clocked.at(12, timerFired)).toMatchObject([
    { type: 'WriteToLog', change: 'expire', session: 0, before: { expiresAt: 12 * second }, after: null },
    { type: 'SetTimer', due: 15 * second },
    { type: 'NotifyClient' },
  ]);
  // A repeated TimerFired finds nothing to expire.
  expect(clocked.at(12, timerFired)).toHaveLength(1);
  expect(clocked.at(99, timerFired)).toMatchObject([{ change: 'expire' }, { type: 'CancelTimer' }, {}]);
  expect(clocked.rows()).toEqual([{ id: 3, $expiresAt: null }]);
});

test('an update keeps the expiry unless it sets one, and an upsert replaces it', () => {
  const clocked = new Clocked();
  const update = (when: object) =>
    clocked.at(2, { type: 'Update', tenantId: 1, table: 't', key: { id: 1 }, set: { v: 1 }, ...when });
  clocked.at(1, insert(1, { ttlMs: 9000 }));
  update({});
  expect(nextExpiry(clocked.state)).toBe(10 * second);
  update({ ttlMs: 1000 });
  expect(nextExpiry(clocked.state)).toBe(3 * second);
  update({ expiresAt: null });
  expect(nextExpiry(clocked.state)).toBeNull();
  update({ expiresAt: '1970-01-01T00:01:00Z' });
  expect(nextExpiry(clocked.state)).toBe(60 * second);
  clocked.at(2, { type: 'Upsert', tenantId: 1, table: 't', row: { id: 1 } });
  expect(nextExpiry(clocked.state)).toBeNull();
});

test('an expiry in the past becomes the time of the write', () => {
  const clocked = new Clocked();
  clocked.at(10, insert(1, { expiresAt: 5 }));
  expect(clocked.rows()).toEqual([{ id: 1, $expiresAt: 10 * second }]);
  expect(clocked.at(10, timerFired)).toMatchObject([{ change: 'expire', before: { expiresAt: 10 * second } }, {}, {}]);
});

test('due rows expire in slices, oldest first, and dropping the table cancels its timer', () => {
  const clocked = new Clocked();
  const rows = Array.from({ length: expiredRowsMax + 2 }, (_, id) => insert(id, { expiresAt: 1_900_000 - id }));
  const list = rows.map(accept);
  clocked.state = applyBatch(clocked.state, committed(clocked.state, list)).state;
  expect(clocked.at(2, timerFired)).toHaveLength(expiredRowsMax + 2);
  expect(clocked.rows()).toEqual([
    { id: 0, $expiresAt: 1_900_000 },
    { id: 1, $expiresAt: 1_899_999 },
  ]);
  expect(clocked.at(3, { type: 'DropTable', tenantId: 1, table: 't' })).toContainEqual({
    type: 'CancelTimer',
    name: 'expiry',
  });
  expect(nextExpiry(clocked.state)).toBeNull();
});

test.each([{ ttlMs: 0 }, { ttlMs: 1, expiresAt: 5 }, { expiresAt: -1 }, { expiresAt: 'soon' }, { ttlMs: 1e15 }])(
  '%j is an invalid expiry',
  (when) => {
    expect(validate(insert(1, when))).toMatchObject({ ok: false, error: { code: 'InvalidCommand' } });
  },
);

test('after any commands, the last timer effect gives the next expiry, and no row expires early or is missed', () => {
  let expired = 0;
  fc.assert(
    fc.property(commands(60), (list) => {
      let state = initialState();
      let due: number | null = null;
      const ticking = list.flatMap((command, i) => (i % 5 === 4 ? [command, timerFired] : [command]));
      for (const entry of committed(state, ticking)) {
        const applied = applyCommitted(state, entry);
        ({ state } = applied);
        for (const effect of applied.effects) {
          if (effect.type === 'SetTimer') ({ due } = effect);
          if (effect.type === 'CancelTimer') due = null;
          if (effect.type !== 'WriteToLog' || effect.change !== 'expire') continue;
          expired += 1;
          expect(effect.before?.expiresAt).toBeLessThanOrEqual(entry.timestamp);
        }
        expect(due).toBe(nextExpiry(state));
        if (entry.command.type === 'TimerFired')
          expect(due ?? Number.POSITIVE_INFINITY).toBeGreaterThan(entry.timestamp);
      }
    }),
    { numRuns: 150 },
  );
  expect(expired).toBeGreaterThan(20);
});
