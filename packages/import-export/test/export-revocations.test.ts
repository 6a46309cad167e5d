import { fail } from '@kimberlite/tooling';
import { expect, test } from 'vitest';
import { carryOverCommands } from '../src/export/export-revocations.ts';

test.each([
  [6, false, 'CarryOver'],
  [5, true, 'CarryOver'],
  [5, false, 'left out'],
])('the sign-outs of protocol %i, from a backup: %s', async (version, isBackup, expected) => {
  const query = async ({ table }) => {
    if (table === '$timers' && version < 6) throw fail('ColumnNotFound', 'no such column');
    return { rows: table === '$signOuts' ? [{ kind: 'session', name: 'tab', at: 1 }] : [] };
  };
  const output = [];
  const scope = { tenantIds: [1], isCluster: true, isBackup, grant: null };
  for await (const { type } of carryOverCommands({ query }, scope, { note: (text) => output.push(text) }))
    output.push(type);
  expect(output).toEqual([expect.stringContaining(expected)]);
});
