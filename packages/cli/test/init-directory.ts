import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterDirectory } from '@kimberlite/operations';
import { expect } from 'vitest';
import { freeBasePort } from '../../../test/support/ports.ts';
import { run } from './harness.ts';

/** Writes the directory of a cluster on loopback, without a token. */
export async function init(directory: string, name: string, ...flags: string[]): Promise<ClusterDirectory> {
  const layout = ['--hosts', '127.0.0.1,127.0.0.1,127.0.0.1', '--base-port', String(await freeBasePort(3))];
  expect((await run(['init', ...layout, '--out', name, ...flags], { directory })).code).toBe(0);
  rmSync(join(directory, name, 'admin.token'));
  return new ClusterDirectory(join(directory, name));
}
