import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterStatus } from '@kimberlite/client';
import { formatSecrets } from '@kimberlite/node';
import { clusterWarnings } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../support/files.ts';
import { clientOf, formatSmall, planNodes, serve } from '../../support/nodes.ts';

const app = `
  import { action, defineFunctions, query, z } from 'kimberlite/functions';
  await new Promise((resolve) => setTimeout(resolve, 50));
  const read = () => JSON.parse(process.env.OPTIONS);
  const atLoad = read();
  export default defineFunctions({
    inNode: query(z.object({ n: z.number() }), () => [atLoad, read()]),
    inChild: action(z.object({}), async () => atLoad),
  });`;

/** A busy or full machine adds other warnings. */
const warningsOf = ({ warnings }) => warnings.filter(({ code }) => /^(secrets|functions)-/.test(code));

test('a reload takes new secrets, and no call sees a value that breaks the module', async () => {
  const directory = directoryForTest();
  const [functions, secretsFile] = [join(directory, 'app.ts'), join(directory, 'secrets.env')];
  const write = (value: string) =>
    writeFileSync(secretsFile, formatSecrets({ values: new Map([['OPTIONS', value]]), salt: 'a'.repeat(32) }));
  writeFileSync(functions, app);
  write('1');
  const [planned] = await planNodes(directory, 1, { functions, secretsFile });
  await formatSmall(planned.config);
  const log = [];
  const node = await serve(planned, (...line) => log.push(line));
  const db = await clientOf([planned]);
  await db.createTenant({ tenantId: 1, name: 'one' });
  const api = db.tenant(1).functions();
  let n = 0;
  const seen = async () => [...(await api.inNode({ n: n++ })), (await api.inChild({})).result];
  const reloadWith = async (value: string) => {
    write(value);
    const reloaded = node.reload().then(() => true);
    do await seen();
    while (!(await Promise.race([reloaded, false])));
    return (await clusterStatus([planned.endpoint], { timeoutMs: 30_000 })).replicas[0];
  };

  const refused = await reloadWith('hunter2-hunter2');
  expect(warningsOf(refused)).toMatchObject([
    { code: 'secrets-reload-failed', message: expect.stringContaining('JSON') },
  ]);
  expect(JSON.stringify([refused, log])).not.toContain('hunter2');
  expect(await seen()).toEqual([1, 1, 1]);

  const accepted = await reloadWith('2');
  expect([warningsOf(accepted), await seen()]).toEqual([[], [2, 2, 2]]);
  const codesBeside = (row) => clusterWarnings([accepted, { ...row, replica: 1 }]).map(({ code }) => code);
  expect(codesBeside(refused)).toContain('secrets-differ');
  expect(codesBeside(accepted)).not.toContain('secrets-differ');

  await reloadWith('"hunter3-hunter3"');
  writeFileSync(functions, `throw new Error('bad options: ' + process.env.OPTIONS);`);
  const broken = await reloadWith('"hunter3-hunter3"');
  expect(broken.warnings).toMatchObject([{ message: expect.stringContaining('bad options: [secret]') }]);
  expect(JSON.stringify([broken, log])).not.toContain('hunter3');
});
