import { SegmentUnavailable } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { type Answered, type KernelState, type Query, query, QueryRun, validateQuery } from '../src/index.ts';
import { missWork, sliceMissesMax } from '../src/query/plan/effort.ts';
import { StoredReplica, valueOf } from './catalog/stored-replica.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const kernel = new ConstrainedKernel();
const text = (id: number): string => String(id).padEnd(400, '.');
kernel.create('customers', { tier: 'int', text: 'text' });
const references = { customer: { columns: ['customerId'], table: 'customers' } };
kernel.create('orders', { total: 'int', customerId: 'int', text: 'text' }, { references });
kernel.do('CreateIndex', 'orders', { index: 'by_total', columns: ['total'] });
kernel.do('CreateProjection', 'orders', { projection: 'sums', groupBy: ['text'], aggregates: { n: { sum: 'total' } } });
kernel.fill('customers', 300, (id) => ({ tier: id % 50, text: text(id) }));
kernel.fill('orders', 900, (id) => ({ total: (id * 37) % 500, customerId: 1 + ((id * 101) % 300), text: text(id) }));
const past = kernel.state.position;
kernel.do('UpdateWhere', 'orders', { where: { total: { lt: 100 } }, set: { total: 0 } });
const replica = new StoredReplica();
const { root } = replica.write(kernel.state);

function valid(members: object): Query {
  const asked = validateQuery({ tenantId: 1, table: 'orders', explain: true, ...members });
  if (!asked.ok) throw new Error(asked.error.message);
  return asked.value;
}

/** Evicts every page between the slices. */
function runSlices(run: QueryRun): { answered: Answered; misses: readonly number[] } {
  const misses: number[] = [];
  for (;;) {
    replica.reads = [];
    const answered = run.advance();
    misses.push(replica.reads.length);
    replica.cache.trim();
    if (answered !== undefined) return { answered, misses };
  }
}

const coldState = (): KernelState => valueOf(replica.open(root));

test.each<[string, object]>([
  ['a scan', { where: { text: { contains: '77' } } }],
  ['an index', { orderBy: ['total'], where: { id: { gt: 300 } }, limit: 100 }],
  ['many keys', { where: { id: { in: Array.from({ length: 60 }, (_, i) => 15 * i) } } }],
  ['a sorted page', { orderBy: ['customer.tier'], limit: 60 }],
  ['a test of parents', { where: { 'customer.tier': 7 } }],
  ['a test of children', { table: 'customers', where: { orders: { some: { text: { contains: '77' } } } } }],
  ['related rows', { table: 'customers', with: { orders: true }, limit: 40 }],
  ['groups', { groupBy: ['total'], aggregates: { last: { max: 'text' } } }],
  ['a projection', { table: 'sums', where: { n: 400 } }],
  ['the past', { at: past, where: { total: { lt: 50 } } }],
])('%s pauses after a few misses, which change only the reported work', (_, members) => {
  const [warm, cold] = [new QueryRun(kernel.state, valid(members)), new QueryRun(coldState(), valid(members))];
  const { answered, misses } = runSlices(cold);
  expect(answered).toEqual({ ...runSlices(warm).answered, ok: true });
  expect(cold.work).toBe(warm.work + missWork * misses.reduce((sum, count) => sum + count));
  expect(misses.length).toBeGreaterThan(2);
  expect(Math.max(...misses)).toBeLessThan(3 * sliceMissesMax);
});

test('a query starts again after a segment was unavailable', () => {
  const asked = valid({ aggregates: { total: { sum: 'total' } } });
  const run = new QueryRun(coldState(), asked);
  replica.readsLeft = 20;
  expect(() => runSlices(run)).toThrow(SegmentUnavailable);
  expect(runSlices(run).answered).toEqual(query(kernel.state, asked));
});
