import { decodeQueryAnswer, encodeQuery } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { mutation, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const at = { tenantId: 1, table: 'cities' };
const functions = { find: mutation(z.any(), ({ tx }, search) => tx.table('cities').query({ search }).rows.length) };

function primaryAt(version) {
  const primary = new Primary(functions, []);
  primary.version = version;
  primary.send([
    { type: 'CreateTable', ...at, columns: { name: 'text' }, primaryKey: ['name'] },
    { type: 'CreateIndex', ...at, index: 'words', search: ['name'] },
    { type: 'Insert', ...at, row: { name: '서울' } },
  ]);
  return primary;
}

test("a mutation's search for any word needs protocol version 5", () => {
  const search = { index: 'words', text: '서울 tea', match: 'any' };
  const [before, after] = [4, 5].map((version) => primaryAt(version).send([call('find', search)])[0]);
  expect([before.message, after]).toEqual([expect.stringContaining('search.match needs protocol version 5'), 1]);
});

test('a read outside the log completes a syllable only if the log would, so that a transaction can commit', () => {
  const body = encodeQuery({ ...at, search: { index: 'words', text: '서우', prefix: true } });
  const counts = [4, 5].map((version) => {
    const { kernel, state } = primaryAt(version);
    return decodeQueryAnswer(kernel.query(state, body, { state, version, examined: () => {} })).value.value.rows.length;
  });
  expect(counts).toEqual([0, 1]);
});
