import { Share } from '@kimberlite/base/internal';
import { expect, it } from 'vitest';
import { WaitingRuns } from '../src/actions/shares.ts';

function setUp(capacity: number) {
  const [shares, queue] = [new Share(capacity), new WaitingRuns()];
  const add = (count: number, tenant: string, callerOf: (i: number) => unknown) => {
    for (let i = 0; i < count; i++) queue.add({ i, account: { tenant, caller: callerOf(i) } });
  };
  const begin = () => {
    const begun = [];
    for (let item = queue.take(shares); item !== undefined; item = queue.take(shares)) {
      shares.add(item.account, 1);
      begun.push(item);
    }
    return begun;
  };
  return { shares, queue, add, begin };
}

it('gives one caller half and one tenant two thirds, and leaves places for another tenant', () => {
  const { add, begin, queue } = setUp(300);
  add(100_000, 'a', () => 'ada');
  expect(begin()).toHaveLength(150);
  add(1000, 'a', (i) => i);
  expect(begin()).toHaveLength(50);
  add(10, 'b', () => 'ada');
  expect(begin().map(({ account }) => account.tenant)).toEqual(Array(10).fill('b'));
  expect(queue.size).toBe(100_800);
});

it('passes a single place round between tenants, then between callers, and in order for each', () => {
  const { add, begin, shares } = setUp(1);
  add(2, 'a', () => 'x');
  add(2, 'a', () => 'y');
  add(2, 'b', () => 'z');
  const order = [];
  for (let begun = begin(); begun.length > 0; begun = begin()) {
    order.push(begun.map(({ account, i }) => `${account.caller}${i}`).join('+'));
    shares.add(begun[0].account, -1);
  }
  expect(order).toEqual(['x0', 'z0', 'y0', 'z1', 'x1', 'y1']);
});
