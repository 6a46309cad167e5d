import { concatBytes } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  applyBatch,
  applyCommitted,
  type Command,
  commandTypes,
  decode,
  type Effect,
  encode,
  initialState,
  type KernelErrorCode,
  type KernelState,
  type LoggedCommand,
  type Outcome,
  recomputeStateHash,
  stateHash,
  validate,
} from '../src/index.ts';
import { expiryKey } from '../src/draft/expiry.ts';
import { indexEntryKey } from '../src/indexes/index-entry.ts';
import { namedKey } from '../../language/src/packed/key.ts';
import { commands, committed, crowdedCommand, holdingCommand, crowdedState, rawCommand, seeding } from './arbitrary.ts';
import { allRejections } from './rejections.ts';
import { plainEffect } from './plain-effects.ts';

const bytes = (state: KernelState): string => Buffer.from(concatBytes(encode(state))).toString('hex');

function oneByOne(
  start: KernelState,
  list: readonly LoggedCommand[],
): { states: KernelState[]; effects: (readonly Effect[])[] } {
  const states = [start];
  const effects: (readonly Effect[])[] = [];
  let state = start;
  for (const entry of committed(start, list)) {
    const applied = applyCommitted(state, entry);
    state = applied.state;
    states.push(state);
    effects.push(applied.effects);
  }
  return { states, effects };
}

const last = <T>(list: readonly T[]): T => list[list.length - 1] as T;

test('a batch equals its commands applied one by one: states, effects, outcomes, bytes and hash', () => {
  fc.assert(
    fc.property(commands(60), fc.integer({ min: 1, max: 9 }), (list, size) => {
      const single = oneByOne(initialState(), list);
      const entries = committed(initialState(), list);
      let state = initialState();
      const effects: (readonly Effect[])[] = [];
      const outcomes: Outcome[] = [];
      for (let i = 0; i < entries.length; i += size) {
        const applied = applyBatch(state, entries.slice(i, i + size));
        state = applied.state;
        effects.push(...applied.effects);
        outcomes.push(...applied.outcomes);
      }
      expect(bytes(state)).toBe(bytes(last(single.states)));
      expect(stateHash(state)).toBe(stateHash(last(single.states)));
      expect(state.usedBytes).toBe(last(single.states).usedBytes);
      expect(state.metrics).toEqual(last(single.states).metrics);
      expect(effects.map((each) => each.map(plainEffect))).toEqual(single.effects.map((each) => each.map(plainEffect)));
      const notifications = effects.map((each) => last(each));
      expect(notifications).toEqual(
        outcomes.map((outcome, i) => ({ type: 'NotifyClient', session: entries[i]?.session, outcome })),
      );
    }),
    { numRuns: 150 },
  );
});

test('deriving later states does not change earlier ones', () => {
  fc.assert(
    fc.property(commands(40), (list) => {
      const seen: [KernelState, string, string][] = [];
      let state = initialState();
      const entries = committed(state, list);
      for (let i = 0; i < entries.length; i += 5) {
        seen.push([state, bytes(state), stateHash(state)]);
        state = applyBatch(state, entries.slice(i, i + 5)).state;
      }
      for (const [old, was, hash] of seen) {
        expect(bytes(old)).toBe(was);
        expect(stateHash(old)).toBe(hash);
      }
    }),
    { numRuns: 60 },
  );
});

test('replay from any point, also through encode and decode, gives the same bytes', () => {
  fc.assert(
    fc.property(commands(50), fc.nat(), (list, at) => {
      const entries = committed(initialState(), list);
      const whole = applyBatch(initialState(), entries).state;
      const cut = at % (entries.length + 1);
      const first = applyBatch(initialState(), entries.slice(0, cut)).state;
      const restored = decode(encode(first));
      expect(restored.ok ? '' : restored.error).toBe('');
      if (!restored.ok) return;
      expect(bytes(restored.value)).toBe(bytes(first));
      expect(stateHash(restored.value)).toBe(stateHash(first));
      expect(restored.value.usedBytes).toBe(first.usedBytes);
      const replayed = applyBatch(restored.value, entries.slice(cut));
      expect(bytes(replayed.state)).toBe(bytes(whole));
      expect(stateHash(replayed.state)).toBe(stateHash(whole));
      expect(replayed.state.usedBytes).toBe(whole.usedBytes);
    }),
    { numRuns: 150 },
  );
});

/** Checks the order of expiring rows in the tables and in the state. */
function checkTimers(state: KernelState): void {
  const timers: string[] = [];
  for (const at = state.tables.ascend(); at.key !== undefined; at.next()) {
    const table = at.value;
    const expected: string[] = [];
    for (const row = table.rows.ascend(); row.key !== undefined; row.next()) {
      if (row.value.expiresAt !== undefined) expected.push(expiryKey(row.value.expiresAt, row.key));
    }
    expected.sort();
    const actual: string[] = [];
    for (const entry = table.expiries.ascend(); entry.key !== undefined; entry.next()) actual.push(entry.key);
    expect(actual).toEqual(expected);
    const [first] = expected;
    if (first !== undefined) timers.push(table.key.slice(0, 8) + first.slice(0, 8) + table.name);
  }
  const actual: string[] = [];
  for (const at = state.timers.ascend(); at.key !== undefined; at.next()) actual.push(at.key);
  expect(actual).toEqual(timers.sort());
}

function checkDerived(state: KernelState): void {
  let used = 0;
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    let tables = 0;
    for (const t = state.tables.ascend(); t.key !== undefined; t.next())
      if (t.value.tenantId === at.value.tenantId && !t.value.name.startsWith('$')) tables++;
    expect(at.value.tables).toBe(tables);
    used += at.value.usedBytes;
  }
  expect(used).toBeLessThanOrEqual(state.usedBytes);
  checkTimers(state);
  let indexed = 0;
  for (const at = state.tables.ascend(); at.key !== undefined; at.next()) indexed += at.value.indexes.length;
  expect(indexed).toBe(state.indexes.size);
  for (const at = state.indexes.ascend(); at.key !== undefined; at.next()) {
    const index = at.value;
    const table = state.tables.get(namedKey(index.tenantId, index.table));
    expect(table?.indexes).toContain(at.key);
    if (table === undefined) return;
    const expected: [string, string][] = [];
    for (const row = table.rows.ascend(); row.key !== undefined; row.next()) {
      expected.push([indexEntryKey(table, index, row.key, row.value), row.key]);
    }
    const actual: [string, string][] = [];
    for (const entry = index.entries.ascend(); entry.key !== undefined; entry.next())
      actual.push([entry.key, entry.value]);
    expect(actual).toEqual(expected.sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}

test('the incremental hash equals a recomputed one, and indexes and counts match the rows', () => {
  fc.assert(
    fc.property(commands(60), (list) => {
      const { states } = oneByOne(initialState(), list);
      for (const state of states) expect(stateHash(state)).toBe(recomputeStateHash(state));
      checkDerived(last(states));
    }),
    { numRuns: 80 },
  );
});

test('states with different encodings have different hashes', () => {
  fc.assert(
    fc.property(commands(30), (list) => {
      const hashes = new Map<string, string>();
      for (const state of oneByOne(initialState(), list).states) {
        const known = hashes.get(stateHash(state));
        if (known !== undefined) expect(known).toBe(bytes(state));
        hashes.set(stateHash(state), bytes(state));
      }
      expect(hashes.size).toBe(list.length + 1);
    }),
    { numRuns: 40 },
  );
});

test('a repeated idempotent command returns its first outcome and changes nothing', () => {
  fc.assert(
    fc.property(commands(40), fc.nat(), (list, pick) => {
      const candidates = list.filter((each) => 'idempotencyId' in each && each.idempotencyId !== undefined);
      fc.pre(candidates.length > 0);
      const chosen = candidates[pick % candidates.length] as LoggedCommand;
      const { states, effects } = oneByOne(initialState(), [...list, chosen]);
      const state = last(states);
      const again = applyBatch(state, committed(state, [chosen]));
      const notification = last(last(effects));
      expect(notification.type).toBe('NotifyClient');
      if (notification.type !== 'NotifyClient') return;
      const [first, second] = [notification.outcome, again.outcomes[0] as Outcome];
      if (first.ok) {
        expect(second).toEqual({ ...first, isReplay: true });
      } else if (
        !first.error.retryable &&
        first.error.code !== 'TenantNotFound' &&
        first.error.code !== 'DuplicateIdempotencyId'
      ) {
        expect(second).toEqual(first);
      }
      const header = { position: 0, op: 0, timestamp: 0 };
      if (first.ok) expect(bytes({ ...again.state, ...header })).toBe(bytes({ ...state, ...header }));
    }),
    { numRuns: 150 },
  );
});

test('arbitrary commands reach every kind of command and every error, and none throws', () => {
  const kinds = new Set<string>();
  const codes = new Set<string>();
  const effects = new Set<string>();
  const unlisted = new Set<string>();
  const start = crowdedState();
  fc.assert(
    fc.property(
      fc.array(
        fc.oneof(
          { weight: 30, arbitrary: rawCommand },
          { weight: 1, arbitrary: crowdedCommand },
          { weight: 1, arbitrary: holdingCommand },
        ),
        {
          maxLength: 60,
          size: 'max',
        },
      ),
      (raw) => {
        const accepted: Command[] = [];
        for (const each of [...seeding, ...raw]) {
          const result = validate(each);
          if (result.ok) accepted.push(result.value);
          else codes.add(result.error.code);
        }
        const applied = applyBatch(start, committed(start, accepted));
        expect(applied.state.position).toBe(start.position + accepted.length);
        applied.outcomes.forEach((outcome, i) => {
          if (outcome.ok) kinds.add((accepted[i] as Command).type);
          else {
            const { code } = outcome.error;
            const { type } = accepted[i] as Command;
            codes.add(code);
            // Any command can reuse the id of another, or meet a tenant that is frozen or away.
            if (
              !['DuplicateIdempotencyId', 'TenantFrozen', 'TenantMoved'].includes(code) &&
              !(code in allRejections[type])
            )
              unlisted.add(`${type}: ${code}`);
            expect(outcome.error.message.length).toBeGreaterThan(10);
            expect(last(applied.effects[i] as readonly Effect[]).type).toBe('NotifyClient');
            // Its remembered outcome, or the build that it advances, may trigger a budget alert.
            expect(applied.effects[i]?.filter(({ type }) => type !== 'TriggerAlert')).toHaveLength(1);
          }
        });
        for (const list of applied.effects) for (const effect of list) effects.add(effect.type);
      },
    ),
    { numRuns: 400, seed: 20261123 },
  );
  expect([...unlisted]).toEqual([]);
  // An Invoke succeeds only as the Transaction that the primary logs for it.
  expect([...kinds].sort()).toEqual(commandTypes.filter((type) => type !== 'Invoke').sort());
  const every: Record<KernelErrorCode, true> = {
    TenantNotFound: true,
    TenantAlreadyExists: true,
    TenantMoved: true,
    TenantFrozen: true,
    MoveConflict: true,
    InvalidTenantId: true,
    TableNotFound: true,
    TableAlreadyExists: true,
    IndexNotFound: true,
    IndexAlreadyExists: true,
    ProjectionNotFound: true,
    ColumnNotFound: true,
    ColumnAlreadyExists: true,
    TypeMismatch: true,
    NotNullViolation: true,
    NumericOverflow: true,
    DuplicateKey: true,
    UniqueViolation: true,
    RowNotFound: true,
    RowTooLarge: true,
    PreconditionFailed: true,
    QuotaExceeded: true,
    QueryTooExpensive: true,
    PositionUnavailable: true,
    DuplicateIdempotencyId: true,
    Conflict: true,
    FunctionRejected: true,
    FunctionFailed: true,
    FunctionNotFound: true,
    PermissionDenied: true,
    InvalidCommand: true,
    StateTransitionFailed: true,
  };
  expect([...codes].sort()).toEqual(Object.keys(every).sort());
  expect([...effects].sort()).toEqual([
    'BroadcastMessage',
    'CancelTimer',
    'DeleteFile',
    'FlushToDisk',
    'NotifyClient',
    'SendMessage',
    'SetTimer',
    'TriggerAlert',
    'WriteToLog',
  ]);
});

test('validate never throws, and accepts its own output unchanged', () => {
  fc.assert(
    fc.property(
      fc.oneof(
        fc.anything({ withBigInt: true, withNullPrototype: true, withObjectString: true, withTypedArray: true }),
        rawCommand,
      ),
      (value) => {
        const once = validate(value);
        if (!once.ok) {
          expect(['InvalidCommand', 'InvalidTenantId']).toContain(once.error.code);
          return;
        }
        expect(validate(once.value)).toEqual(once);
      },
    ),
    { numRuns: 2000 },
  );
});

test('decoding a damaged state never throws: it fails or gives a well-formed state', () => {
  fc.assert(
    fc.property(commands(25), fc.nat(), fc.integer({ min: 1, max: 255 }), (list, at, flip) => {
      const whole = concatBytes(encode(applyBatch(initialState(), committed(initialState(), list)).state));
      const damaged = whole.slice();
      damaged[at % damaged.length] = (damaged[at % damaged.length] as number) ^ flip;
      const read = decode([damaged]);
      if (read.ok) expect(concatBytes(encode(read.value))).toEqual(damaged);
      expect(decode([whole.subarray(0, at % whole.length)]).ok && at % whole.length === 0).toBe(false);
    }),
    { numRuns: 300 },
  );
});
