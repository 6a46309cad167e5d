import { type Checksum, SegmentUnavailable, sha256Hasher as hasher } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { AppliedRequest } from '@kimberlite/vsr';
import { encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

const machine = createKernelStateMachine();
const at = { tenantId: 1, table: 't' } as const;

function request(op: number, ...commands: readonly object[]): AppliedRequest {
  const body = encodeCommands(commands as never);
  return {
    op,
    timestamp: op,
    client: 'c'.repeat(32),
    session: 1,
    version: 4,
    checksum: hasher(body),
    body,
  } as AppliedRequest;
}

const setup = request(
  1,
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  { type: 'CreateTable', ...at, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] },
  { type: 'CreateIndex', ...at, index: 'by_n', columns: ['n'] },
  { type: 'Insert', ...at, row: { id: 1, n: 1 }, idempotencyId: 'first' },
);
const update = request(
  2,
  { type: 'Query', ...at },
  { type: 'Update', ...at, key: { id: 1 }, set: { n: 2 }, idempotencyId: 'next' },
);
const inMemory = (): KernelState => machine.apply(machine.initial(), setup).state;

/** The state with nothing cached. The first read of each segment of its data fails. */
function opened() {
  const segments = new Map<Checksum, Uint8Array>();
  const missing = new Set<Checksum>();
  const announced: Checksum[] = [];
  const read = (name: Checksum): Uint8Array => {
    if (missing.delete(name)) throw new SegmentUnavailable(name, 'lost');
    return segments.get(name) as Uint8Array;
  };
  const states = machine.segmented({
    source: { read, readAhead: (name) => announced.push(name) },
    hasher,
    cacheBytes: 1e6,
  });
  for (const segment of states.store(inMemory()))
    if (segment !== null) segments.set(segment.name, segment.bytes.slice());
  const state = states.open([...segments.keys()].at(-1) as Checksum).next().value;
  if (!state?.ok) throw new Error('a small state opens in one step');
  for (const name of segments.keys()) missing.add(name);
  return { states, state: state.value, announced };
}

test('a request that lacks a segment throws, stays admitted, and has its usual result later', () => {
  const expected = machine.apply(inMemory(), update);
  const { state } = opened();
  machine.admit(update.body, update.checksum);
  const admitted = machine.bodyOf(update);
  let applied: typeof expected | undefined;
  let failures = 0;
  while (applied === undefined) {
    expect(machine.bodyOf(update)).toBe(admitted);
    try {
      applied = machine.apply(state, update);
    } catch (error) {
      expect(error).toBeInstanceOf(SegmentUnavailable);
      failures += 1;
    }
  }
  expect(failures).toBeGreaterThan(4);
  expect([applied.reply, applied.changedBytes]).toEqual([expected.reply, expected.changedBytes]);
  expect(applied.changedBytes).toBeGreaterThan(0);
  expect(machine.stateHash(applied.state)).toBe(machine.stateHash(expected.state));
});

test('reading ahead ignores an invalid body, and stops while nothing misses the cache', () => {
  const { states, state, announced } = opened();
  const announcedBy = (body: Uint8Array): number => {
    announced.length = 0;
    states.readAhead(state, body);
    return announced.length;
  };
  expect([update.body.subarray(0, 20), new Uint8Array(0), update.body].map(announcedBy)).toEqual([0, 0, 3]);
  for (let i = 0; i < 100; i++) announcedBy(update.body);
  expect(announcedBy(update.body)).toBe(0);
  expect(() => machine.apply(state, update)).toThrow(SegmentUnavailable);
  expect(announcedBy(update.body)).toBe(3);
});
