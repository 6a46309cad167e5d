import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { directoryForTest } from '../../support/files.ts';
import { until } from '../../support/wait.ts';

const draws = [
  'savedRandom()',
  'randomInt(2)',
  'randomBytes(1)',
  'randomFillSync(new Uint8Array(1))',
  'randomUUID()',
  'getRandomValues(new Uint8Array(1))',
  'crypto.getRandomValues(new Uint8Array(1))',
  'crypto.randomUUID()',
  'nodeCrypto.pseudoRandomBytes(1)',
  'nodeCrypto.createECDH("prime256v1").generateKeys()',
  'nodeCrypto.sign("sha256", Buffer.alloc(1), privateKey)',
];

// All runs give the same result, so only a node that sees the draw runs the handler for each viewer.
const source = `import nodeCrypto, { getRandomValues, randomBytes, randomFillSync, randomInt, randomUUID } from 'node:crypto';
import { defineFunctions, query, z } from 'kimberlite/functions';
const savedRandom = Math.random;
const { privateKey } = nodeCrypto.generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
const draws = { ${draws.map((draw) => `'${draw}': () => ${draw}`)} };
const runs = {};
export default defineFunctions({
  runs: query(z.any(), () => runs),
  view: query(z.string(), ({ tx }, draw) => {
    draws[draw]?.();
    const hasRow = tx.table('rows').get({ id: 1 }) !== null;
    if (hasRow) runs[draw] = (runs[draw] ?? 0) + 1;
    return hasRow;
  }),
});`;

test('viewers share no run that draws a random value', async () => {
  const functions = join(directoryForTest(), 'app.mjs');
  writeFileSync(functions, source);
  const cluster = await clusterForTest({ nodes: 1, settings: { functions } });
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('rows', { columns: { id: 'int' }, primaryKey: ['id'] });
  const viewers = await Promise.all(Array.from({ length: 8 }, () => cluster.connect()));
  const views = viewers.flatMap((viewer) =>
    ['none', ...draws].map((draw) => viewer.tenant(1).functions().view.live(draw)),
  );
  for (const view of views) view.subscribe(() => {});
  const allShow = (value) =>
    until(`all show ${value}`, () => views.every((view) => view.getSnapshot().value === value));
  await allShow(false);
  await db.tenant(1).table('rows').insert({ id: 1 });
  await allShow(true);
  const runs = await db.tenant(1).functions().runs({});
  expect(['none', ...draws].filter((draw) => runs[draw] < viewers.length)).toEqual(['none']);
});
