import { join } from 'node:path';
import { formatNode } from '@kimberlite/node';
import { ClusterDirectory } from '@kimberlite/operations';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { serve } from '../../../test/support/nodes.ts';
import { run } from './harness.ts';
import { init } from './init-directory.ts';

test('the directory alone suffices, whatever the variables say', { timeout: 120_000 }, async () => {
  const directory = directoryForTest();
  for (const { configs } of [await init(directory, 'a'), await init(directory, 'b', '--fleet', 'a')]) {
    for (const config of configs) await formatNode(config);
    await Promise.all(configs.map((config) => serve({ config: { ...config, failureTimeoutMs: 3000 } })));
  }
  const env = { KIMBERLITE_ENDPOINTS: 'invalid', KIMBERLITE_TOKEN: 'invalid' };
  const target = new ClusterDirectory(join(directory, 'b')).configs[0].advertisedClient;
  for (const line of [
    'exec {"type":"CreateTenant","tenantId":1,"name":"one"}',
    'status',
    'dashboard',
    'logs --no-follow',
    'token create --role read',
    'cert create --hosts db-9 --out issued',
    'rotate signing-key --dry-run',
    'tenant move 1 --to-cluster b --skip-check clock',
    `tenant redirect 1 --to ${target}`,
  ]) {
    const { code, err } = await run([...line.split(' '), '--cluster', 'a'], { directory, env });
    expect(code, `${line}: ${err}`).toBe(0);
  }
});
