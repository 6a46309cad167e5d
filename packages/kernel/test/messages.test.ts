import { expect, test } from 'vitest';
import { type ColumnType, storeOutcome, type Value, validate } from '../src/index.ts';
import { asReadBack, Kernel } from './kernel.ts';
import { before } from './rejections.ts';

const at = { tenantId: 1, table: 't' };
const key = { id: 1 };
const noZone = '"2026-01-31T12:00" has no time zone; add "Z" for UTC or an offset such as "+02:00"';

function messageOf(command: object): string {
  const kernel = new Kernel();
  kernel.run(...before);
  const valid = validate(command);
  return (valid.ok ? kernel.error(valid.value) : valid.error).message;
}

test.each<[ColumnType, Value, string]>([
  ['int', 1.5, '1.5 is not an integer; round it, or use a float column'],
  ['int', 2 ** 53, '9007199254740992 is beyond ±(2^53-1), where numbers lose precision; pass it as a decimal string'],
  ['int', 1e30, '1e+30 is outside the 64-bit range'],
  ['int', '9223372036854775808', '"9223372036854775808" is outside the 64-bit range'],
  ['int', '007', '"007" is not a decimal integer'],
  ['timestamp', '2026-01-31T12:00', noZone],
  ['timestamp', '2026-02-30', '"2026-02-30" has a field out of range'],
  ['timestamp', '2026-01-31T12:00:00.1234567Z', 'has more than 6 fractional digits'],
  ['timestamp', '2026-01-31 12:00Z', 'is not in a supported time format'],
  ['timestamp', 1.5, '1.5 is not an integer; pass whole microseconds since 1970'],
  ['float', '1.5', '"1.5" is a string; pass a number without quotes'],
  ['float', 5n, '5 is a bigint; convert it to a number'],
  ['bool', 'true', '"true" is not a boolean'],
  ['text', [1], 'a list is not a string'],
  ['bytes', '!'.repeat(1000), `"${'!'.repeat(77)}..." is not valid base64`],
  ['json', new Uint8Array(1), 'a byte array has no JSON form'],
])('a bad %s value (%#) is explained in a write, a retry, a filter and a default', (type, v, text) => {
  const kernel = new Kernel();
  kernel.run(...before, { type: 'AlterTable', ...at, add: { v: `${type}?` } });
  const outcome = kernel.run({ type: 'Update', ...at, key, set: { v } });
  const explained = { error: { code: 'TypeMismatch', message: expect.stringContaining(text) } };
  expect(outcome).toMatchObject(explained);
  expect(asReadBack(storeOutcome(outcome))).toEqual(outcome);
  // A filter may compare an int with a fraction.
  expect(kernel.ask({ ...at, where: { v } })).toMatchObject(type === 'int' && v === 1.5 ? { ok: true } : explained);
  expect(messageOf({ type: 'AlterTable', ...at, add: { v: { type, default: v } } })).toContain(text);
});

test.each([
  ['has no row with id=9; check the key, or whether the row was deleted', { type: 'Delete', key: { id: 9 } }],
  ['has no table "x"; check the name against $tables', { type: 'DropTable', table: 'x' }],
  ['tenant 9 does not exist; check the tenantId', { type: 'DropTable', tenantId: 9 }],
  ['is not nullable, but its value is null or missing', { type: 'Update', key, set: { note: null } }],
  ['is in the primary key and cannot be dropped', { type: 'AlterTable', drop: ['id'] }],
  ['would have two rows with note=same', { type: 'CreateIndex', index: 'i', columns: ['note'], unique: true }],
  ['was created at position 2, after the requested point', { type: 'Query', at: 1 }],
  ['is not numeric; use sum on an int, float or decimal column', { type: 'Query', aggregates: { n: { sum: 'name' } } }],
  ['cursor: is malformed or belongs to another query', { type: 'Query', cursor: '!' }],
  ['to match a JSON object, use { "eq": object }', { type: 'Query', where: { doc: { a: 1 } } }],
  ['must be a non-empty list', { type: 'Query', where: { or: [] } }],
  [`at: ${noZone}`, { type: 'Query', at: '2026-01-31T12:00' }],
  [`expiresAt: ${noZone}`, { type: 'Insert', row: key, expiresAt: '2026-01-31T12:00' }],
  ['"9999-01-01" is out of range', { type: 'Insert', row: key, expiresAt: '9999-01-01' }],
])('the message fits the command: %s', (text, command) => {
  expect(messageOf({ ...at, ...command })).toContain(text);
});
