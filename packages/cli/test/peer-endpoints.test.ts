import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { checkConfig } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { endpointsFor, peerEndpoints } from '../src/peer-endpoints.ts';

const tls = { tlsCert: 'a.pem', tlsKey: 'a-key.pem', tlsCa: 'ca.pem' };

test.each([
  [{ replicas: ['h:9011', 'h:9012', 'h:9013'], client: 'h:9003' }, ['ws://h:9001', 'ws://h:9002']],
  [
    { replicas: ['a:7011', '[::2]:7011', 'c:7011'], client: '0.0.0.0:7001', ...tls },
    ['wss://a:6999', 'wss://[::2]:7000', 'wss://a:7001', 'wss://[::2]:7001'],
  ],
])('the client endpoints of the other nodes of %j', (values, expected) => {
  const { value } = checkConfig({ clusterId: 'a'.repeat(32), replica: '2', dataDir: '/d', ...values });
  expect(peerEndpoints(value.config)).toEqual(expected);
});

test('--ca is the only authority, also for a node with a public certificate', () => {
  const directory = directoryForTest();
  writeFileSync(join(directory, 'ca.pem'), rootCertificates[0]);
  const config = {
    clusterId: 'a'.repeat(32),
    replica: 0,
    replicas: [{ host: 'a' }, { host: 'b' }],
    client: { port: 7001 },
    tlsPeerCert: 'peer.pem',
    ...tls,
  };
  const trustsOthers = (flags) =>
    String(endpointsFor({ env: {}, directory }, flags, config).tls.ca()).match(/BEGIN CERT/g).length > 1;
  expect([{}, { ca: 'ca.pem' }].map(trustsOthers)).toEqual([true, false]);
});
