import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { checkConfig } from '../src/config/config.ts';
import { formatNode } from '../src/format-node.ts';

const synced = vi.hoisted((): string[] => []);
vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  return {
    ...real,
    open: async (path: string, flags: string) => {
      const handle = await real.open(path, flags);
      const sync = handle.sync.bind(handle);
      handle.sync = async () => {
        await sync();
        synced.push(path);
      };
      return handle;
    },
  };
});

test('a new data directory and its new parents are made durable', async () => {
  const root = await mkdtemp(join(tmpdir(), 'kimberlite-format-'));
  try {
    const dataDir = join(root, 'a', 'b', 'data');
    const values = { clusterId: 'ab'.repeat(16), replica: '0', replicas: ['127.0.0.1:7000'], dataDir };
    const checked = checkConfig(values);
    if (!checked.ok) throw new Error('the configuration is right');
    await formatNode(checked.value.config);
    expect(synced.sort()).toEqual([root, join(root, 'a'), join(root, 'a', 'b')]);
  } finally {
    await rm(root, { recursive: true });
  }
});
