import { defineFunctions, route } from '@kimberlite/functions';
import { expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../src/index.ts';

const answer = ({ tenantId }) => new Response(`tenant ${tenantId}`);
const routes = { usual: route('GET /usual', answer), own: route('GET /own', answer, { tenantParameter: false }) };

test.each([
  ['0.6', '?tenantId=1 contradicts the header'],
  [undefined, 'tenant 1'],
])("in edition %s, a parameter that contradicts the proxy's tenant gives: %s", async (edition, expected) => {
  const db = await startDatabase({ functions: defineFunctions(routes, { edition }) });
  onTestFinished(() => db.close());
  for (const tenantId of [1, 2]) await db.createTenant({ tenantId, name: `t${tenantId}` });
  const get = async (path, headers = { 'kimberlite-tenant': '2' }) => (await fetch(db.url + path, { headers })).text();
  expect(await get('/usual?tenantId=1')).toContain(expected);
  for (const path of ['/usual', '/usual?tenantId=2', '/own?tenantId=1']) expect(await get(path)).toBe('tenant 2');
  expect(await get('/usual?tenantId=2', {})).toBe('tenant 2');
});
