import { expect, test } from 'vitest';
import { checkConfig } from '../src/config/config.ts';
import { descriptorProblems, packDescriptors, planDescriptors } from '../src/network/descriptor-limit.ts';

test('all ports together leave 112 descriptors beside those for packs', () => {
  for (let limit = 176; limit <= 70_000; limit += 37) {
    const { client, peer, admin } = planDescriptors(65_536, limit).sockets;
    expect(limit - client - peer - admin - packDescriptors(limit)).toBeGreaterThanOrEqual(112);
  }
});

test.each([
  [256, 77, 15],
  [1024, 758, 44],
  [4096, 3368, 198],
  [65_536, 64_138, 256],
])('a limit of %i leaves %i descriptors for clients and %i for the admin port', (limit, clients, admin) => {
  expect(planDescriptors(16_384, limit)).toMatchObject({ clients, sockets: { admin } });
});

test('the default admits 10,000 clients where descriptors allow', () => {
  const checked = checkConfig({ clusterId: 'a'.repeat(32), replica: '0', replicas: ['127.0.0.1:7011'], dataDir: 'd' });
  const clientsMax = checked.ok ? checked.value.config.clientsMax : 0;
  expect(Math.min(clientsMax, planDescriptors(clientsMax, 11_000).clients)).toBeGreaterThanOrEqual(10_000);
});

test('a limit that is too low is reported, with a sufficient value', () => {
  expect(descriptorProblems(2048, 1024)).toMatchObject([
    { key: 'clientsMax', message: expect.stringContaining('only 758 clients'), fix: expect.stringContaining('2950') },
  ]);
  expect(descriptorProblems(2048, 2950)).toEqual([]);
  expect(descriptorProblems(30_000, 1024)).toMatchObject([{ fix: expect.stringContaining('31398') }]);
  expect(descriptorProblems(30_000, 31_398)).toEqual([]);
  expect(descriptorProblems(2048, Number.POSITIVE_INFINITY)).toEqual([]);
  expect(descriptorProblems(1, 100)).toMatchObject([{ message: expect.stringContaining('open its own files') }]);
});
