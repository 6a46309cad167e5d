import { expect, test } from 'vitest';
import { checkConfig } from '../src/config/config.ts';
import { originCheckOf } from '../src/network/node-addresses.ts';
import { OriginCheck } from '../src/network/origin-check.ts';

test('links may lead only to a member, or to an allowed name at a port of the site', () => {
  const routeOrigins = () => ['https://db-1:7002'];
  const check = new OriginCheck({ hosts: ['example.com', '127.0.0.1'], origins: () => [], routeOrigins });
  const own = ['https://db-1:7002', 'https://example.com:7001', 'https://example.com'];
  const others = ['https://example.com:8080', 'https://127.0.0.1:7001', 'https://localhost', 'https://other.example'];
  const accepted = (urls: string[]) => urls.flatMap((url) => check.ownOrigin(new URL(url), 7001) ?? []);
  expect(accepted([...own, ...others])).toEqual(own);
  check.setHosts([]);
  expect(accepted(['https://example.com'])).toEqual([]);
});

test("links may lead to an allowed page's server only if the node has no public name", () => {
  const page = 'http://localhost:5173';
  const originOf = (url: string, more = {}) => {
    const values = {
      clusterId: 'a'.repeat(32),
      replica: '0',
      dataDir: '/d',
      replicas: ['127.0.0.1:1'],
      allowedOrigins: [page],
    };
    const settings = { current: { ...checkConfig(values).value.config, ...more }, onChange: () => {} };
    return originCheckOf(
      settings,
      () => [],
      () => true,
      () => false,
    ).ownOrigin(new URL(url), 7001);
  };
  expect([page, 'https://localhost:5173', 'http://localhost:5174'].map((url) => originOf(url))).toEqual([
    page,
    page,
    undefined,
  ]);
  for (const more of [
    { allowedHosts: ['example.com'] },
    { client: { host: '0.0.0.0', port: 7001 } },
    { advertisedClient: 'wss://example.com' },
  ])
    expect(originOf(page, more)).toBeUndefined();
});
