import { expect, test } from 'vitest';
import {
  type CommandInput,
  columnId,
  columnTypeId,
  decode,
  encode,
  recomputeStateHash,
  stateHash,
} from '../src/index.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 't' } as const;
const alter = (changes: object): CommandInput => ({ type: 'AlterTable', ...at, ...changes });
const textColumn = columnId({ name: 'n', type: 'text', nullable: true });

function withReplacedColumn(version: number) {
  const kernel = new Kernel();
  kernel.version = version;
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int', n: 'text?' }, primaryKey: ['id'] },
  );
  const { position } = kernel.run(alter({ drop: ['n'] }));
  kernel.run(alter({ add: { n: 'int?' } }));
  const replaced = () => kernel.rows({ tenantId: 1, table: '$tables', select: ['replaced'] })[0]?.['replaced'];
  return { kernel, position, replaced };
}

test('a table remembers a replaced setting until it has it again, also in a checkpoint', () => {
  const { kernel, position, replaced } = withReplacedColumn(4);
  expect(replaced()).toMatchObject({ [textColumn]: position });
  expect(replaced()).not.toHaveProperty(String(columnTypeId('n', 'text')));
  expect(kernel.rows({ tenantId: 1, table: '$tables' })[0]).not.toHaveProperty('replaced');
  expect(recomputeStateHash(kernel.state)).toEqual(stateHash(kernel.state));
  const decoded = decode(encode(kernel.state));
  if (!decoded.ok) throw new Error('the state does not decode');
  kernel.state = decoded.value;
  expect(replaced()).toMatchObject({ [textColumn]: position });
  kernel.run(alter({ change: { n: { type: 'text' } } }));
  expect(replaced()).not.toHaveProperty(String(textColumn));
});

test('a column that was dropped before protocol version 4 is known by its type', () => {
  const { kernel, replaced } = withReplacedColumn(3);
  expect(Object.keys(replaced() as object)).toEqual([String(columnTypeId('n', 'text'))]);
  expect(kernel.askInLog({ tenantId: 1, table: '$tables', select: ['replaced'] }, 3).ok).toBe(false);
});
