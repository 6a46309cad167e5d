import { concatBytes, protocolVersion, SegmentUnavailable } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { StoredKernelState } from '../../src/checkpoint/catalog/state-store.ts';
import {
  Batch,
  type CommittedCommand,
  decode,
  encode,
  initialState,
  type KernelState,
  nextExpiry,
  stateHash,
  workRowsMax,
} from '../../src/index.ts';
import { acceptable, commands, committed } from '../arbitrary.ts';
import { ConstrainedKernel } from '../constrained-kernel.ts';
import { Draw } from '../histories/draw.ts';
import { emptyStart, histories, largeStart } from '../histories/history.ts';
import { audit, hasher, StoredReplica, valueOf } from './stored-replica.ts';

// A state in segments must behave as one in memory, whatever is cached, whenever it is stored and whichever read fails.

const seed = Number(process.env['PROPERTY_SEED'] ?? 1);
const times = Number(process.env['PROPERTY_TIMES'] ?? 1);
const timeout = times * 60_000;

const reloaded = (state: KernelState): KernelState => valueOf(decode(encode(state)));

function applyAll(from: KernelState, entries: readonly CommittedCommand[]) {
  const batch = new Batch(from);
  const outcomes = entries.map((entry) => batch.apply(entry));
  const state = batch.finish();
  const counts = [state.usedBytes, state.changeBytes, state.work.size, nextExpiry(state), batch.changedBytes];
  return { state, seen: { outcomes, counts, hash: stateHash(state) } };
}

class Comparison {
  failedReads = 0;
  private plain: KernelState;
  private readonly draw: Draw;
  private readonly replica: StoredReplica;
  private captured: { readonly state: KernelState; readonly root: string; stored?: StoredKernelState } | undefined;

  constructor(start: KernelState, drawSeed: number) {
    this.plain = start;
    this.draw = new Draw(drawSeed);
    this.replica = new StoredReplica(reloaded(start), this.draw.oneOf([0, 0, 40_000, 1e9]));
    this.replica.checkpoint();
  }

  run(entries: readonly CommittedCommand[]): this {
    const { draw, replica } = this;
    for (const rest = [...entries]; rest.length > 0;) {
      const next = rest.splice(0, 1 + draw.below(3));
      const [expected, actual] = [applyAll(this.plain, next), this.withFailures(() => applyAll(replica.state, next))];
      expect(actual.seen).toEqual(expected.seen);
      [this.plain, replica.state] = [expected.state, actual.state];
      replica.cache.trim();
      if (draw.chance(0.5)) this.advanceCheckpoint();
    }
    replica.reads = [];
    expect([audit(replica.state), replica.reads]).toEqual([{ type: 'whole' }, []]);
    this.captured = undefined;
    expect(replica.restart()).toBe(this.expectedRoot());
    valueOf(replica.verify());
    expect(hasher(concatBytes(encode(replica.state)))).toBe(hasher(concatBytes(encode(this.plain))));
    return this;
  }

  private expectedRoot(): string {
    return new StoredReplica(reloaded(this.plain)).write().root;
  }

  /**
   * Commands run between capturing a state, storing it and adopting its segments. Some checkpoints are never adopted.
   */
  private advanceCheckpoint(): void {
    const { captured, replica, draw } = this;
    if (captured === undefined) {
      if (draw.chance(0.3)) expect(replica.restart()).toBe(this.expectedRoot());
      else this.captured = { state: replica.state, root: this.expectedRoot() };
    } else if (captured.stored === undefined) {
      captured.stored = this.withFailures(() => replica.write(captured.state));
      expect(captured.stored.root).toBe(captured.root);
    } else {
      if (draw.chance(0.8)) replica.adopt(captured.stored);
      this.captured = undefined;
    }
  }

  private withFailures<T>(work: () => T): T {
    const { replica, draw } = this;
    for (let attempt = 0; ; attempt++) {
      replica.readsLeft = draw.below(8 << attempt);
      try {
        const result = work();
        expect(replica.readsLeft, 'a failed read is not swallowed').toBeGreaterThanOrEqual(0);
        replica.readsLeft = Number.POSITIVE_INFINITY;
        return result;
      } catch (error) {
        if (!(error instanceof SegmentUnavailable) || error.reason === 'lost') throw error;
        this.failedReads += 1;
        if (draw.chance(0.5)) replica.cache.trim();
      }
    }
  }
}

const underNewest = (entries: readonly CommittedCommand[]): readonly CommittedCommand[] =>
  entries.map((entry) => ({ ...entry, version: protocolVersion }));

test('every kind of command, on several tenants', { timeout }, () => {
  const compared = fc.property(commands(60), fc.nat(), (list, drawSeed) => {
    new Comparison(initialState(), drawSeed).run(underNewest(committed(initialState(), list)));
  });
  fc.assert(compared, { seed, numRuns: 15 * times, endOnFailure: true });
});

test.each([
  ['small tables', emptyStart, 120, 10],
  ['builds on a large table', largeStart, 40, 2],
])('histories of %s, across protocol versions', { timeout }, (_, way, length, runs) => {
  let failedReads = 0;
  const compared = fc.property(histories(way(), length), (history) => {
    failedReads += new Comparison(history.start, history.seed).run(history.entries).failedReads;
  });
  fc.assert(compared, { seed, numRuns: runs * times, endOnFailure: true });
  expect(failedReads).toBeGreaterThan(0);
});

test.each([{ type: 'text' }, { nullable: true }])(
  'an alteration to %o, with writes on both sides of its scan',
  { timeout },
  (change) => {
    const kernel = new ConstrainedKernel();
    const rowCount = workRowsMax + 100;
    kernel.create('t', { n: 'int' });
    kernel.do('CreateIndex', 't', { index: 'by_n', columns: ['n'] });
    kernel.fill('t', rowCount, (id) => ({ n: id % 97 }));
    kernel.do('AlterTable', 't', { change: { n: change } });
    expect(kernel.state.tables.ascend().value.alteration?.indexes.size).toBe(1);
    const writes = Array.from({ length: 32 }, (_, i) => ({
      ...(i % 3 === 0 ? { type: 'Delete' } : { type: 'Update', set: { n: i }, ttlMs: 1_000 }),
      tenantId: 1,
      table: 't',
      key: { id: i % 2 === 0 ? 1 + 31 * i : rowCount - i },
    }));
    const list = [...writes.slice(0, 24), { type: 'ContinueWork' }, ...writes.slice(24)];
    const entries = underNewest(committed(kernel.state, acceptable(list)));
    expect(applyAll(kernel.state, entries).state.work.size).toBe(0);
    new Comparison(kernel.state, seed).run(entries.slice(0, 8)).run(entries.slice(8));
  },
);
