import { expect, test } from 'vitest';
import { validateInVersion } from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

function users() {
  const kernel = new ConstrainedKernel();
  kernel.create('users', { email: 'text', visits: { type: 'int', default: 0 }, note: 'text?' });
  kernel.do('Insert', 'users', { row: { id: 1, email: 'Ada@example.com', visits: 7, note: 'a' }, expiresAt: 9_000 });
  return kernel;
}

const select = ['*', '$expiresAt'];
const ada = { id: 1, email: 'Ada@example.com', visits: 7, note: 'a', $expiresAt: 9_000 };

test('a merging upsert keeps the columns and the expiry that it does not name', () => {
  const kernel = users();
  const merge = (row: object, members = {}) => kernel.try('Upsert', 'users', { row, merge: true, ...members });
  expect(merge({ id: 1, note: null }, { returning: select })).toMatchObject({
    result: { inserted: false, row: { ...ada, note: null } },
  });
  expect(merge({ id: 2, note: 'b' })).toMatchObject({ error: { code: 'NotNullViolation', column: 'email' } });
  expect(merge({ id: 2, email: 'b' })).toMatchObject({ result: { inserted: true } });
  expect(merge({ id: 1 }, { ifVersion: 0 })).toMatchObject({ error: { code: 'PreconditionFailed' } });
  expect(merge({ id: 1, ghost: 1 })).toMatchObject({ error: { code: 'ColumnNotFound' } });
  expect(merge({ id: '1' }, { expiresAt: null }).ok).toBe(true);
  expect(kernel.all('users', { select })).toEqual([
    { ...ada, note: null, $expiresAt: null },
    { id: 2, email: 'b', visits: 0, note: null, $expiresAt: null },
  ]);
});

test('a merging upsert finds its row by the default of a key column', () => {
  const kernel = new ConstrainedKernel();
  kernel.do('CreateTable', 't', {
    columns: { k: { type: 'text', default: 'k' }, a: 'int?', b: 'int?' },
    primaryKey: ['k'],
  });
  for (const row of [{ a: 1 }, { b: 2 }]) kernel.do('Upsert', 't', { row, merge: true });
  expect(kernel.all('t')).toEqual([{ k: 'k', a: 1, b: 2 }]);
});

test('an update may repeat its key from protocol version 3, but never change it', () => {
  const kernel = users();
  const update = (id: unknown) => kernel.try('Update', 'users', { key: { id: 1 }, set: { id, visits: 8 } });
  expect(update(2)).toMatchObject({ error: { code: 'InvalidCommand', path: 'set.id' } });
  kernel.version = 2;
  expect(update(1).ok).toBe(false);
  kernel.version = 3;
  expect(update('1').ok).toBe(true);
  expect(kernel.refuse('UpdateWhere', 'users', { where: {}, set: { id: 1 } }).code).toBe('InvalidCommand');
  expect(kernel.all('users', { select })).toEqual([{ ...ada, visits: 8 }]);
});

test('a unique index can ignore case', () => {
  const kernel = users();
  const index = { index: 'by_email', columns: ['email'], unique: true, ignoreCase: true };
  kernel.do('Insert', 'users', { row: { id: 2, email: 'ada@EXAMPLE.com' } });
  expect(kernel.refuse('CreateIndex', 'users', index).code).toBe('UniqueViolation');
  kernel.do('Update', 'users', { key: { id: 2 }, set: { email: 'Bob' } });
  kernel.do('CreateIndex', 'users', index);
  kernel.restart();
  expect(kernel.refuse('Insert', 'users', { row: { id: 3, email: 'bOB' } })).toMatchObject({ key: { email: 'bOB' } });
  kernel.do('Update', 'users', { key: { id: 2 }, set: { email: 'BOB' } });
  expect([kernel.ids('users', { email: 'BOB' }), kernel.ids('users', { email: 'bob' })]).toEqual([[2], []]);
  expect(kernel.all('$indexes')).toMatchObject([{ ignoreCase: true }]);
  expect(kernel.refuse('CreateIndex', 'users', { ...index, index: 'n', columns: ['visits'] }).message).toContain(
    'no text column',
  );
});

test('an index that ignores case serves conditions with and without ignoreCase, and changes no result', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('t', { team: 'int', name: 'text?' });
  const names = ['Straße', 'STRASSE', 'Éva', 'éVA', 'evan', null];
  kernel.fill('t', 900, (id) => ({ team: id % 2, name: id <= 2 * names.length ? names[(id - 1) >> 1] : `n${id}` }));
  const at = kernel.state.position;
  kernel.do('Update', 't', { key: { id: 20 }, set: { name: 'ÉVA' } });
  const ignoreCase = true;
  const conditions = [
    { eq: 'strasse', ignoreCase },
    { prefix: 'ÉV', ignoreCase },
    { in: ['EVAN', null], ignoreCase },
    'Éva',
    { in: ['éVA', null] },
  ];
  const others = [
    { not: { name: 'Éva' }, team: 0 },
    { name: { lt: 'f' }, team: 1 },
    { name: { ne: 'éva', ignoreCase }, team: 1 },
  ];
  const served = conditions.map((name) => ({ team: 0, name }));
  const answers = () =>
    [...served, ...others].flatMap((where) => [kernel.all('t', { where }), kernel.all('t', { where, at })]);
  const before = answers();
  kernel.do('CreateIndex', 't', { index: 'by_name', columns: ['team', 'name'], ignoreCase });
  expect(answers()).toEqual(before);
  for (const where of served) {
    const answer = kernel.ask({ tenantId: 1, table: 't', where, explain: true });
    expect(answer).toMatchObject({ value: { plan: { index: 'by_name' } } });
    expect(answer.ok && answer.value.plan?.examined).toBeLessThan(6);
  }
});

test('merge and ignoreCase need protocol version 3', () => {
  for (const command of [
    { type: 'Upsert', row: { id: 1 }, merge: true },
    { type: 'CreateIndex', index: 'i', columns: ['a'], ignoreCase: true },
  ]) {
    const full = { ...command, tenantId: 1, table: 't' };
    expect([2, 3].map((version) => validateInVersion(full, version).ok)).toEqual([false, true]);
  }
});
