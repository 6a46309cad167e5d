import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repository } from '../support/files.ts';
import { run } from './lab/program.ts';

test.each([3, 5])(
  'bulk writes and a deploy cause no failover among %d hosts at 10 Mbit/s',
  async (nodes) => {
    const flags = ['--without-etcd', '--json', '--nodes', String(nodes)];
    const rows = JSON.parse(await run([process.execPath, join(repository, 'test/bench/slow-links.mjs'), ...flags]));
    expect(rows).toMatchObject(['bulk writes', 'deploy'].map((load) => ({ load, failovers: 0, failures: 0 })));
  },
  300_000,
);
