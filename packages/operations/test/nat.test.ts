import { checkConfig } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { features } from '../src/cluster/features.ts';
import { nat } from '../src/cluster/nat.ts';
import { configOf } from '../src/cluster/node-files.ts';
import { securityKeys } from '../src/directory/credential-files.ts';
import { addressValues } from '../src/init/node-config.ts';
import { localSsh } from './local-ssh.ts';

// The host only tries to listen on these addresses.
test.runIf(process.platform === 'linux').each([
  ['its own address', '127.0.0.1', null, '127.0.0.1:7011'],
  ['an address behind NAT', '203.0.113.7', null, '0.0.0.0:7011'],
  ['an address behind NAT, in a later run', '203.0.113.7', { peer: '0.0.0.0:7011' }, '0.0.0.0:7011'],
  ['an interface that is down', '203.0.113.7', { peer: '203.0.113.7:7011' }, '203.0.113.7:7011'],
])('where a node listens with %s', async (_, address, config, peer) => {
  const identity = {
    clusterId: 'a'.repeat(32),
    replica: '0',
    dataDir: 'data',
    replicas: [7011, 7012, 7013].map((port) => `${address}:${port}`),
  };
  const member = {
    address,
    spec: {},
    host: localSsh().host('db-0'),
    facts: { config, nodePath: process.execPath },
    base: { ...identity, ...securityKeys(0), ...addressValues(address, 7001, 0) },
  };
  const cluster = { members: [member], spec: {} };
  await nat.prepare(cluster);
  const values = configOf(
    cluster,
    member,
    features.filter((each) => each === nat),
  );
  expect(values).toMatchObject({ peer, advertisedClient: `wss://${address}:7001` });
  expect(checkConfig(values).error).toBeUndefined();
});
