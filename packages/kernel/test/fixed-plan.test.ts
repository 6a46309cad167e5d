import fc from 'fast-check';
import { expect, test } from 'vitest';
import { validateQuery } from '../src/index.ts';
import { Effort } from '../src/query/plan/effort.ts';
import { accessesOf, findTable } from '../src/query/plan/prepare-query.ts';
import { queryWith } from '../src/query/query.ts';
import { withFixedPlan } from '../src/query/scan/fixed-plan.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 't' } as const;
const columns = { a: 'int', id: 'int', n: { type: 'int', nullable: true }, s: 'text' };
const names = (maxLength: number) => fc.shuffledSubarray(Object.keys(columns), { minLength: 1, maxLength });
const ints = [0, 255, 2n ** 63n - 1n];
const texts = ['', 'a', 'A', 'a\u0000'];
const rows = Array.from({ length: 400 }, (_, id) => ({
  a: ints[id % 3],
  id,
  n: ints[id % 5] ?? null,
  s: texts[id % 4],
}));
const odd = [null, 1.5, true, 'x'.repeat(2000), { gt: 0 }];
const valueOf = (usual: unknown[]) => fc.constantFrom(...usual, ...usual, ...usual, ...usual, ...odd);

const forms = fc.record({
  equal: fc.shuffledSubarray(Object.keys(columns), { maxLength: 2 }),
  others: fc.record(
    {
      orderBy: fc
        .tuple(names(1), fc.constantFrom('asc', 'desc'))
        .map(([[column], direction]) => [{ column, direction }]),
      select: names(2),
      limit: fc.constantFrom(1, 20),
    },
    { requiredKeys: [] },
  ),
});
const values = fc.record({ a: valueOf(ints), id: valueOf(ints), n: valueOf(ints), s: valueOf(texts) });

function outcome(state, query, isInLog: boolean) {
  const effort = new Effort(isInLog);
  return [queryWith(effort, state, query), effort.work, effort.examined, effort.bytesRead, effort.route];
}

test("a fixed plan gives the planner's answer and counts, while indexes come and go", () => {
  let fixed = 0;
  const some = <T>(of: fc.Arbitrary<T>) => fc.array(of, { minLength: 4, maxLength: 4 });
  const property = fc.property(
    some(names(2)),
    some(forms),
    some(values),
    fc.boolean(),
    (indexes, asked, operands, isInLog) => {
      const kernel = Object.assign(new Kernel(), { version: 4 });
      kernel.run(
        { type: 'CreateTenant', tenantId: 1, name: 't' },
        { type: 'CreateTable', ...at, columns, primaryKey: ['a', 'id'] },
        { type: 'InsertMany', ...at, rows },
      );
      for (const [i, indexed] of indexes.entries()) {
        kernel.run({
          type: 'CreateIndex',
          ...at,
          index: `i${i}`,
          columns: indexed,
          ignoreCase: i === 1 && indexed.includes('s'),
        });
        if (i > 1) kernel.run({ type: 'DropIndex', tenantId: 1, index: `i${i - 2}` });
        const { state } = kernel;
        for (const { equal, others } of asked) {
          for (const operand of operands) {
            const where = Object.fromEntries(equal.map((name) => [name, operand[name]]));
            const query = validateQuery({ ...at, where, explain: true, ...others }).value;
            // An offset needs the planner.
            expect(outcome(state, query, isInLog)).toEqual(outcome(state, { offset: 0, ...query }, isInLog));
            const table = findTable(state, query).value;
            if (
              withFixedPlan(state, { table, accesses: accessesOf(state, table) }, query)?.route.legs[0].access.entries
            )
              fixed++;
          }
        }
      }
    },
  );
  fc.assert(property, { seed: 1, numRuns: 30 });
  expect(fixed).toBeGreaterThan(100);
});
