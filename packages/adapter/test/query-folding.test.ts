import { expect, test } from 'vitest';
import { decodeQueryAnswer, encodeQuery } from '@kimberlite/wire';
import { Kernel } from '../../kernel/test/kernel.ts';
import { createKernelStateMachine } from '../src/index.ts';

test.each([3, 4])(
  'under version %i a query folds as the log does, or its transaction could never commit',
  (version) => {
    const words = { tenantId: 1, table: 'words' };
    const kernel = new Kernel();
    kernel.run(
      { type: 'CreateTenant', tenantId: 1, name: 'one' },
      { type: 'CreateTable', ...words, columns: { word: 'text' }, primaryKey: ['word'] },
      { type: 'Insert', ...words, row: { word: 'ſ' } },
    );
    const { state } = kernel;
    const asked = { ...words, where: { word: { eq: 'S', ignoreCase: true } } };
    const answer = createKernelStateMachine().query(state, encodeQuery(asked), { state, version, examined: () => {} });
    expect(decodeQueryAnswer(answer).value.value.rows).toEqual(kernel.askInLog(asked, version).value.rows);
  },
);
