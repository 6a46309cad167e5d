import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fail } from '@kimberlite/tooling';
import { expect, test } from 'vitest';
import { created } from './cluster-up-fixture.ts';

test('a run that replaces most hosts also locks the former ones that answer', async () => {
  const { run, world, directory } = await created();
  writeFileSync(join(directory, 'cluster.yaml'), 'hosts: [db-0, db-3, db-4]');
  const ports = {
    ...world.ports(),
    host: (name) => ({ name, run: async () => name === 'db-2' && Promise.reject(fail('HostRefused', 'another key')) }),
    lock: (hosts) => Promise.reject(new Error(hosts.map(({ name }) => name).join())),
  };
  await expect(run({ flags: [], ports })).rejects.toThrow(/^db-0,db-3,db-4,db-1$/);
});
