import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { startDev } from '../../support/dev.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';

test('dev --nodes 1 keeps its data across a restart and refuses to start without it', async () => {
  const directory = temporaryDirectory();
  onTestFinished(directory.remove);
  const basePort = await freeBasePort();
  const endpoints = ['--endpoints', `ws://127.0.0.1:${basePort}`];

  const first = await startDev(directory.path, basePort, ['--nodes', '1']);
  onTestFinished(first.stop);
  await cli(['exec', '{"type":"CreateTenant","tenantId":1,"name":"clinic"}', ...endpoints]);
  await first.stop();

  const second = await startDev(directory.path, basePort);
  onTestFinished(second.stop);
  expect(second.process.out).toContain('up: 1 node,');
  expect((await cli(['query', '{"tenantId":0,"table":"$tenants"}', ...endpoints])).out).toContain('clinic');
  await second.stop();

  rmSync(join(directory.path, 'node-0'), { recursive: true });
  const refused = await cli(['dev', '--data-dir', directory.path, '--base-port', String(basePort)]);
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining('restore a backup') });
});
