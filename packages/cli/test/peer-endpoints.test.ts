import { checkConfig } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { peerEndpoints } from '../src/peer-endpoints.ts';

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
