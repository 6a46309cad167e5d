import { expect, test } from 'vitest';
import { typeSet } from '../../language/src/values/column-types.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 't' } as const;
const timestamp = typeSet('timestamp');
const orNumber = typeSet('timestamp', 'microseconds');

test.each([
  [5, orNumber, [], true],
  [5, orNumber, [{ add: { more: 'int?' } }], true],
  [5, orNumber, [{ rename: { n: 'old' } }, { add: { n: 'float?' } }], false],
  [5, timestamp, [], false],
  [4, orNumber, [], false],
])('under version %i, the set %i after %j accepts a number column: %s', (version, set, alterations, isAccepted) => {
  const kernel = new Kernel();
  kernel.version = version;
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int', n: 'int?' }, primaryKey: ['id'] },
    ...alterations.map((changes) => ({ type: 'AlterTable', ...at, ...changes })),
  );
  const types = { t: { n: set } };
  expect(kernel.run({ type: 'Insert', ...at, row: { id: 1, n: 5 }, types }).ok).toBe(isAccepted);
  expect(kernel.askInLog({ ...at, types }, version).ok).toBe(isAccepted);
});
