import { expect, test } from 'vitest';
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
