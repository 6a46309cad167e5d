import { KimberliteError } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { rejection } from '../../client/src/session/rejection.ts';
import { Kernel } from '../../kernel/test/kernel.ts';
import type { Reader } from '../src/app/data/reader.ts';
import { loadSchema } from '../src/app/data/schema.ts';

test.each([
  [4, '"[1]"'],
  [3, '[1]'],
])('under protocol version %i, a json default of the string "[1]" is shown as %s', async (version, shown) => {
  const kernel = new Kernel();
  const columns = { id: 'int', a: { type: 'json', default: '[1]' }, b: { type: 'json', default: [1] } } as const;
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', tenantId: 1, table: 't', columns, primaryKey: ['id'] },
  );
  const query = async (asked: Record<string, unknown>) => {
    const answer = kernel.askInLog(asked, version);
    if (!answer.ok) throw new KimberliteError(rejection(answer.error));
    return answer.value;
  };
  const schema = await loadSchema({ query } as unknown as Reader, 1, 't', new AbortController().signal);
  expect(schema).toMatchObject({ columns: [{}, { note: `default: ${shown}` }, { note: 'default: [1]' }] });
  const listing = { tenantId: 1, table: '$tables' };
  expect(kernel.askInLog(listing, version)).toEqual(kernel.askInLog(listing, 3));
});
