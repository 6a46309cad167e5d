import { readFileSync } from 'node:fs';
import { commandsPerRequestMax, requestBodyBytesMax } from '@kimberlite/base';
import {
  columnsMax,
  commandTypes,
  idempotencyWindowDefault,
  indexesPerTableMax,
  keyBytesMax,
  keyColumnsMax,
  queryLimitDefault,
  queryLimitMax,
  rowBytesMax,
  rowsExaminedMax,
  tablesPerTenantMax,
  tenantsMax,
  transactionPartsMax,
} from '@kimberlite/kernel';
import { expect, it } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { connect } from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';

const page = readFileSync(new URL('../../../docs/reference/commands.md', import.meta.url), 'utf8');
const limits = readFileSync(new URL('../../../docs/reference/limits.md', import.meta.url), 'utf8');
const examples = [...page.matchAll(/```json\n(.*?)```/gs)]
  .flatMap(([, block = '']) => block.trim().split('\n'))
  .map((line) => JSON.parse(line) as { readonly type?: string });

it('every example of the commands reference succeeds, in page order', async () => {
  const server = await OneNodeServer.start(await freePort());
  const db = await connect({ endpoints: [server.endpoint] });
  for (const example of examples) {
    const done = example.type === undefined ? db.query(example as never) : db.exec(example as never);
    await expect(done, JSON.stringify(example)).resolves.toHaveProperty('position');
  }
  await db.close();
  await server.stop();
});

it('the reference has every command and the current limits', () => {
  const shown = new Set(examples.map(({ type }) => type));
  expect(commandTypes.filter((type) => !shown.has(type))).toEqual([]);
  const table = limits.slice(limits.indexOf('## Sizes'), limits.indexOf('## History'));
  const bounds = [
    [commandsPerRequestMax, requestBodyBytesMax, transactionPartsMax, rowBytesMax, keyBytesMax],
    [columnsMax, keyColumnsMax, indexesPerTableMax, tablesPerTenantMax, tenantsMax],
    [queryLimitDefault, queryLimitMax, rowsExaminedMax, idempotencyWindowDefault],
  ].flat();
  const text = (bound: number): string => String(bound).replace(/\B(?=(\d{3})+$)/g, ',');
  expect(bounds.map(text).filter((bound) => !new RegExp(`\\b${bound}\\b`).test(table))).toEqual([]);
});
