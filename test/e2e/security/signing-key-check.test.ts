import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';

test('config check warns of a signing key that was not copied to the node', async () => {
  const out = join(directoryForTest(), 'cluster');
  await cli(['init', '--hosts', '127.0.0.1,127.0.0.1,127.0.0.1', '--out', out, '--deploys']);
  const check = () => cli(['config', 'check', join(out, 'node-0.yaml')]);
  expect(await check()).toMatchObject({ code: 0, out: expect.not.stringContaining('authSigningKey') });
  rmSync(join(out, 'signing-key.pem'));
  expect(await check()).toMatchObject({ code: 0, out: expect.stringContaining('authSigningKey') });
});
