import { expect, test } from 'vitest';
import { applyBatch, type CommittedCommand, stateHash, validate } from '../src/index.ts';
import { accept } from './arbitrary.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const generated = { type: 'uuid', generated: 'uuid' };
const version7 = /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/;
const uuid = (digit: string): string =>
  'x-x-x-x-x'
    .split('-')
    .map((_, i) => digit.repeat([8, 4, 4, 4, 12][i]))
    .join('-');

test('a uuid is stored in lower case, and sorts by its bytes', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('t', { id: 'uuid' });
  kernel.do('InsertMany', 't', { rows: [...'Fa09B'].map((digit) => ({ id: uuid(digit) })) });
  kernel.restart();
  expect(kernel.ids('t')).toEqual([...'09abf'].map(uuid));
  expect(kernel.ids('t', { id: { gt: uuid('A') } })).toEqual([...'bf'].map(uuid));
  expect(kernel.refuse('Insert', 't', { row: { id: uuid('A') } }).key).toEqual({ id: uuid('a') });
  for (const id of [uuid('g'), `${uuid('1')}\n`, uuid('1').replaceAll('-', ''), '', 1, new Uint8Array(16)])
    expect(kernel.refuse('Insert', 't', { row: { id } }).message).toContain('is not a UUID');
});

test('from version 4, a uuid column is searched like text but still stores only uuids', () => {
  const kernel = new ConstrainedKernel();
  kernel.version = 4;
  kernel.create('t', { id: 'uuid', n: 'int?' });
  kernel.do('InsertMany', 't', { rows: [...'0ab'].map((digit) => ({ id: uuid(digit) })) });
  for (const [id, digits] of [
    [{ prefix: 'AA' }, 'a'],
    [{ prefix: 'guest' }, ''],
    [{ contains: 'B-b' }, 'b'],
    [{ prefix: 'Bb', ignoreCase: true }, 'b'],
    ['guest', ''],
    [{ ne: 'guest' }, '0ab'],
    [{ in: ['', uuid('A')] }, 'a'],
    [{ gt: '' }, '0ab'],
    [{ gte: 'A', lt: 'b' }, 'a'],
  ])
    expect(kernel.ids('t', { id }), JSON.stringify(id)).toEqual([...digits].map(uuid));
  const key = { id: 'Guest' };
  expect(kernel.refuse('Delete', 't', { key })).toMatchObject({ code: 'RowNotFound', key });
  expect(kernel.refuse('Delete', 't', { key: { id: 1 } }).code).toBe('TypeMismatch');
  for (const write of [{}, { merge: true }])
    expect(kernel.refuse('Upsert', 't', { row: key, ...write }).message).toContain('is not a UUID');
  kernel.do('AlterTable', 't', { addChecks: { c: { not: { id: { prefix: 'f' } } } } });
  kernel.restart();
  expect(kernel.refuse('Insert', 't', { row: { id: uuid('f') } }).code).toBe('CheckViolation');
});

test.each([3, 4])('commands search a uuid column by the rules of version %i', (version) => {
  const kernel = new ConstrainedKernel();
  kernel.version = version;
  kernel.create('t', { id: 'uuid' });
  kernel.create('u', { tId: 'uuid' }, { references: { t: { columns: ['tId'], table: 't' } } });
  const where = { id: { prefix: 'a' } };
  const absent = [{ table: 't', key: { id: 'guest' }, exists: false }];
  const commands = [{ type: 'Insert', table: 't', row: { id: uuid('b') } }];
  const outcomes = [
    kernel.try('DeleteWhere', 't', { where }),
    kernel.try('DeleteWhere', 'u', { where: { 't.id': { contains: 'a' } } }),
    kernel.try('AlterTable', 't', { addChecks: { c: { id: { ne: '' } } } }),
    kernel.try('CreateTable', 'v', { columns: { id: 'uuid' }, primaryKey: ['id'], checks: { c: where } }),
    kernel.try('CreateProjection', 't', { projection: 'p', where, groupBy: [], aggregates: { n: 'count' } }),
    kernel.run({ type: 'Transaction', tenantId: 1, if: absent, commands }),
  ];
  expect(outcomes.map((outcome) => outcome.ok || outcome.error.code)).toEqual(
    Array(6).fill(version === 3 ? 'TypeMismatch' : true),
  );
});

test('text becomes a uuid and back, unless it is none or two values become equal', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('t', { v: 'text' });
  kernel.do('CreateIndex', 't', { index: 'by_v', columns: ['v'], unique: true });
  kernel.fill('t', 4, (id) => ({ v: [uuid('B'), uuid('a'), uuid('b'), 'none'][id] }), 0);
  const change = { v: { type: 'uuid' } };
  for (const [id, code] of [
    [2, 'UniqueViolation'],
    [3, 'CheckViolation'],
  ]) {
    expect(kernel.refuse('AlterTable', 't', { change }).code).toBe(code);
    kernel.do('Delete', 't', { key: { id } });
  }
  kernel.do('AlterTable', 't', { change });
  expect(kernel.all('t', { orderBy: ['v'] })).toEqual([
    { id: 1, v: uuid('a') },
    { id: 0, v: uuid('b') },
  ]);
  kernel.do('AlterTable', 't', { change: { v: { type: 'text' } } });
  kernel.restart();
  expect(kernel.ids('t', { v: { prefix: 'bb' } })).toEqual([0]);
});

test('a write returns a generated key, whose start is the commit time', () => {
  const kernel = new ConstrainedKernel();
  kernel.timestamp = Date.UTC(2030, 0, 1) * 1000 + 500;
  kernel.create('t', { id: generated, token: generated });
  kernel.create('u', { token: generated });
  const { row } = kernel.do('Insert', 't', { row: {} });
  expect(row).toEqual({ id: expect.stringMatching(version7) });
  expect(row.id.replace('-', '').slice(0, 17)).toBe(`0${Date.UTC(2030, 0, 1).toString(16)}-7800`);
  expect(kernel.do('InsertMany', 't', { rows: [{ id: uuid('A') }, {}] }).rows).toEqual([
    { id: uuid('a') },
    { id: expect.stringMatching(version7) },
  ]);
  expect(kernel.do('Insert', 't', { row: { id: uuid('b') } })).toBeUndefined();
  expect(kernel.do('Insert', 'u', { row: { id: 1 } })).toBeUndefined();
  kernel.do('AlterTable', 'u', { add: { later: { ...generated, nullable: true } } });
  kernel.restart();
  kernel.do('Upsert', 'u', { row: { id: 2 } });
  const token = expect.stringMatching(version7);
  expect(kernel.all('u')).toEqual([
    { id: 1, token, later: null },
    { id: 2, token, later: token },
  ]);
  const columns = { id: { type: 'text', generated: 'uuid' } };
  expect(
    validate({ type: 'CreateTable', tenantId: 1, table: 'v', columns, primaryKey: ['id'] }).error.message,
  ).toContain('"uuid" on a uuid column');
});

test('uuids rise through an op, however it is divided into batches, and differ between tenants', () => {
  const kernel = new ConstrainedKernel();
  const create = (tenantId: number, table: string) => ({
    type: 'CreateTable',
    tenantId,
    table,
    columns: { id: generated },
    primaryKey: ['id'],
  });
  const insert = (tenantId: number, table: string) => ({
    type: 'InsertMany',
    tenantId,
    table,
    rows: Array(300).fill({}),
  });
  kernel.run({ type: 'CreateTenant', tenantId: 2, name: 'two' }, create(1, 'a'), create(1, 'b'), create(2, 'a'));
  const { state } = kernel;
  const entries: CommittedCommand[] = [
    insert(1, 'a'),
    insert(2, 'a'),
    { type: 'Transaction', tenantId: 1, commands: [insert(1, 'b'), insert(1, 'a')] },
    { type: 'Transaction', tenantId: 1, commands: [insert(1, 'a'), insert(1, 'missing')] },
    { type: 'DeleteTenant', tenantId: 1 },
    { type: 'CreateTenant', tenantId: 1, name: 'again' },
    create(1, 'a'),
    insert(1, 'a'),
  ].map((command, i) => ({
    position: state.position + 1 + i,
    op: state.op + 1,
    timestamp: 5_000,
    session: 1,
    version: 3,
    command: accept(command),
  }));
  const whole = applyBatch(state, entries);
  const [first, other, ...rest] = whole.outcomes.map((outcome) => JSON.stringify(outcome).match(/[\da-f-]{36}/g) ?? []);
  const own = [first, ...rest].flat();
  expect(own).toEqual(own.toSorted());
  expect(new Set([...own, ...other]).size).toBe(1_500);
  expect(stateHash(entries.reduce((now, entry) => applyBatch(now, [entry]).state, state))).toBe(stateHash(whole.state));
});

test('timers that fire together get different uuids', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('t', { id: generated });
  const commands = [{ type: 'Insert', table: 't', row: {} }];
  for (const timer of 'abc') kernel.run({ type: 'Schedule', tenantId: 1, timer, afterMs: 1, commands });
  const { position, op } = kernel.state;
  const fired = { position: position + 1, op: op + 1, timestamp: 9_000, session: 0, version: 3 };
  kernel.state = applyBatch(kernel.state, [{ ...fired, command: { type: 'TimerFired' } }]).state;
  expect(kernel.ids('t')).toHaveLength(3);
});
