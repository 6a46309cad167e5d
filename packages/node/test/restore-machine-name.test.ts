import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clusterId, rootHeader, sha256Hasher } from '@kimberlite/base';
import type { Foundation } from '@kimberlite/vsr';
import { expect, onTestFinished, test } from 'vitest';
import type { NodeConfig } from '../src/config/config.ts';
import { formatRestored } from '../src/format-node.ts';

test("a restore that ends before it has written the machine's name leaves no superblock", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'kimberlite-restore-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  // Makes writing the name fail.
  mkdirSync(join(dataDir, 'machine-name.new'));
  const config = { dataDir, clusterId: clusterId('a'.repeat(32)), replica: 0 } as NodeConfig;
  const foundation: Foundation = {
    header: rootHeader(config.clusterId, sha256Hasher),
    content: () => [Uint8Array.of(1)],
  };
  await expect(formatRestored(config, foundation, 'counter')).rejects.toThrow('machine-name.new');
  expect(existsSync(join(dataDir, 'superblock'))).toBe(false);
});
