import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { directoryForTest, repository } from '../../support/files.ts';

const files = {
  'title.tsx': `import { createHooks } from 'kimberlite/react';
    export const { Provider, useQuery } = createHooks();
    export const Title = ({ id }: { id: string }) => <h1 id={id}>{useQuery('title').value}</h1>;`,
  'app.tsx': `import { defineFunctions, query, route, z } from 'kimberlite/functions';
    import { preload } from 'kimberlite/functions-client';
    import { renderToString } from 'react-dom/server';
    import { Provider, Title } from './title.js';
    export default defineFunctions({
      title: query(z.object({}), () => 'Forum'),
      page: route('GET /', async ({ call }) => {
        const preloaded = await preload(call, [['title']]);
        return new Response(renderToString(<Provider preloaded={preloaded}><Title id="top" /></Provider>));
      }),
    });`,
};

test('a route renders components from their source, with preloaded results', async () => {
  const directory = directoryForTest();
  const modules = join(directory, 'node_modules');
  mkdirSync(modules);
  symlinkSync(repository, join(modules, 'kimberlite'));
  for (const name of ['react', 'react-dom'])
    symlinkSync(join(repository, 'test/node_modules', name), join(modules, name));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const cluster = await clusterForTest({ nodes: 1, settings: { functions: join(directory, 'app.tsx') } });
  await (await cluster.connect()).createTenant({ tenantId: 1, name: 'forum' });
  const page = async () => (await fetch(cluster.endpoints[0].replace('ws', 'http'))).text();
  await expect.poll(page, { timeout: 30_000, interval: 250 }).toBe('<h1 id="top">Forum</h1>');
});
