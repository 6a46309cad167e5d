import { expect, test } from 'vitest';
import { applyBatch, workRowsMax } from '../src/index.ts';
import { buildSteps } from '../src/prefetch/build-steps.ts';
import { committed } from './arbitrary.ts';
import { StoredReplica } from './catalog/stored-replica.ts';
import { Draw } from './histories/draw.ts';
import { Kernel } from './kernel.ts';

const target = { tenantId: 1, table: 't' } as const;
const [batches, batchRows] = [32, 1_000];

test('an index of several times the cache is built with few misses, most of which a prefetch takes', () => {
  const [kernel, draw] = [new Kernel(), new Draw(1)];
  kernel.version = 5;
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 't' },
    { type: 'SetRetention', tenantId: 1, retainBytes: 0 },
    { type: 'CreateTable', ...target, columns: { id: 'int', s: 'text' }, primaryKey: ['id'] },
  );
  const rowOf = (id: number) => ({ id, s: `${draw.below(1e9)} ${id}`.padEnd(600) });
  for (let batch = 0; batch < batches; batch++)
    kernel.run({
      type: 'InsertMany',
      ...target,
      rows: Array.from({ length: batchRows }, (_, i) => rowOf(batch * batchRows + i)),
    });
  kernel.run({ type: 'CreateIndex', ...target, index: 'i', columns: ['s'], unique: true });
  const replica = new StoredReplica(kernel.state, 8 * 2 ** 20);
  replica.restart();
  let blocking = 0;
  for (let slices = 1; replica.state.work.size > 0; slices++) {
    const steps = [...buildSteps(replica.state, workRowsMax)];
    for (const step of steps) steps.push(...step.run(replica.state));
    const prefetched = replica.reads.length;
    const [entry] = committed(replica.state, [{ type: 'ContinueWork' }]);
    replica.state = applyBatch(replica.state, [{ ...entry, op: replica.state.op + 1, version: 5 }]).state;
    blocking += replica.reads.length - prefetched;
    replica.cache.trim();
    if (slices % 16 === 0) replica.checkpoint();
  }
  expect(replica.state.indexes.ascend().value.entries.size).toBe(batches * batchRows);
  expect(replica.reads.length).toBeLessThan((batches * batchRows) / 5);
  expect(blocking).toBeLessThan(replica.reads.length / 20);
});
