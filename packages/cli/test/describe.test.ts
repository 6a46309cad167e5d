import picocolors from 'picocolors';
import { expect, it } from 'vitest';
import { printDescription, shortTable } from '../src/commands/tables.ts';
import type { Context } from '../src/context.ts';

const released = {
  table: 'orders',
  columns: [
    { name: 'id', type: 'int' },
    { name: 'state', type: 'text', values: ['open', 'paid'] },
  ],
  primaryKey: ['id'],
};
const constrained = {
  ...released,
  references: { cart: { columns: ['id'], table: 'carts', onDelete: 'cascade' } },
  checks: { positive: { id: { gt: 0 } } },
  alteringSince: 41,
  lastFailure: { position: 30, code: 'CheckViolation', problem: 'row \u001b[2J fails', key: null },
};

function description(table: Readonly<Record<string, unknown>>): string {
  let out = '';
  const terminal = { out: (text: string) => (out += text), width: Infinity, colors: picocolors.createColors(false) };
  printDescription({ terminal } as unknown as Context, { tenantId: 1, table, indexes: [], projections: [] });
  return out;
}

it('describes allowed values, constraints and alterations', () => {
  const out = description(constrained);
  expect(out).toMatch(/state +text +no +"open", "paid"/);
  expect(out).toMatch(/cart +id +carts +cascade/);
  expect(out).toMatch(/positive +\{"id":\{"gt":0\}\}/);
  expect(out).toContain('being altered since position 41');
  expect(out).toContain('position 30 failed with CheckViolation');
  expect(out).not.toContain('\u001b');
  expect(description(released)).not.toMatch(/reference|check|alter/);
});

it('lists constraints and an alteration only for a table that has them', () => {
  const short = { table: 'orders', columns: 'id:int state:text', primaryKey: 'id' };
  expect(shortTable({ ...released, references: {}, checks: {}, alteringSince: null, lastFailure: null })).toEqual(
    short,
  );
  expect(shortTable(constrained)).toEqual({
    ...short,
    references: 'cart:carts',
    checks: 'positive',
    alteringSince: 41,
  });
});
