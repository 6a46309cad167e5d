import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test, vi } from 'vitest';
import { auditSliceEntries, Auditor, type KernelState } from '../src/index.ts';
import { Kernel } from './kernel.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const at = { tenantId: 1, table: 't' } as const;

/** An old version of any of these maps keeps the undo log of all later writes alive. */
const mapsOf = ({ tables, indexes, idempotency }: KernelState): WeakRef<object>[] =>
  [tables.ascend().value.rows, indexes.ascend().value.entries, idempotency.ascend().value.outcomes].map(
    (map) => new WeakRef(map),
  );

test('the audit keeps no old rows, index entries or outcomes between its slices', async () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int' }, primaryKey: ['id'] });
  kernel.run({ type: 'CreateIndex', ...at, index: 'i', columns: ['id'] });
  let id = 0;
  const insert = () => void kernel.run({ type: 'Insert', ...at, row: { id }, idempotencyId: `${id++}` });
  while (id < 2 * auditSliceEntries) insert();
  const auditor = new Auditor();
  while (auditor.next(kernel.state).type === 'more') {
    const old = mapsOf(kernel.state);
    insert();
    insert();
    await setImmediate();
    // V8 keeps a closure's variables alive while it optimizes that closure on another thread. A leak outlasts that.
    await vi.waitFor(() => {
      collect();
      expect(old.map((map) => map.deref() === undefined)).toEqual([true, true, true]);
    }, 5_000);
  }
});
