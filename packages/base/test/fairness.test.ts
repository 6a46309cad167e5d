import fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Account, FairQueue, fitsShare, Share } from '../src/internal.ts';

const accounts = fc.record({ tenant: fc.nat(2), caller: fc.nat(2) });
const nameOf = ({ tenant, caller }: Account): string => `${tenant}${caller}`;

function takeTurn(queue: FairQueue<null>, tookMs = 0): string | undefined {
  const lane = queue.next();
  if (lane !== undefined) queue.endTurn(lane, tookMs);
  return lane && nameOf(lane.account);
}

it('keeps the order of a list of tenants, each with a list of callers', () => {
  const step = fc.tuple(fc.constantFrom('open', 'open', 'close', 'pause', 'resume', 'endTurn'), accounts);
  const property = fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
    const queue = new FairQueue(() => null);
    const open = new Set<string>();
    const model = new Map<number, Set<string>>();
    for (const [action, account] of steps) {
      const name = nameOf(account);
      const callers = model.get(account.tenant) ?? new Set();
      const lane = queue.get(account);
      if (action === 'open') {
        queue.open(account);
        if (!open.has(name)) callers.add(name);
        open.add(name);
      } else if (lane !== undefined && (action !== 'endTurn' || callers.has(name))) {
        queue[action](lane);
        if (action !== 'resume') callers.delete(name);
        if (action === 'resume' || action === 'endTurn') callers.add(name);
        if (action === 'endTurn') model.delete(account.tenant);
        if (action === 'close') open.delete(name);
      }
      if (callers.size > 0) model.set(account.tenant, callers);
      else model.delete(account.tenant);
      const ready = [...model.values()].flatMap((names) => [...names]);
      expect(queue.ready().map((each) => nameOf(each.account))).toEqual(ready);
      expect(queue.next()).toBe(queue.ready(1)[0]);
      expect([queue.readyCount, [...queue.all()].length, queue.isEmpty]).toEqual([
        ready.length,
        open.size,
        open.size === 0,
      ]);
    }
  });
  fc.assert(property);
});

it('lets newcomers lead for a millisecond between two turns of the oldest', () => {
  const property = fc.property(fc.constantFrom(0, 0.25, 1, 5), fc.boolean(), (tookMs, isOneTenant) => {
    const queue = new FairQueue(() => null);
    const lanes = Array.from({ length: 200 }, (_, i) => queue.open({ tenant: isOneTenant ? 0 : i, caller: i }, i >= 2));
    const [first, second, ...newcomers] = lanes.map(({ account }) => nameOf(account));
    const ahead = tookMs === 0 ? 64 : Math.ceil(1 / tookMs);
    const order = [...newcomers.slice(0, ahead), first, ...newcomers.slice(ahead, 2 * ahead), second];
    expect(order.map(() => takeTurn(queue, tookMs))).toEqual(order);
  });
  fc.assert(property);
});

it('serves a second tenant every other turn beside 100,000 callers, and skips them at once', () => {
  const queue = new FairQueue(() => null);
  for (let caller = 0; caller < 100_000; caller++) queue.open({ tenant: 'a', caller }, true);
  const other = queue.open({ tenant: 'b', caller: 0 });
  expect(
    queue.find(
      () => true,
      (tenant) => tenant === 'a',
    ) === other,
  ).toBe(true);
  const order = Array.from({ length: 200_000 }, () => takeTurn(queue));
  expect(order.findIndex((name, i) => name !== (i % 2 === 0 ? `a${i / 2}` : 'b0'))).toBe(-1);
});

it('counts what each account holds, and makes available what it could take one by one', () => {
  const changes = fc.array(fc.tuple(accounts, fc.integer({ min: -50, max: 50 })), { maxLength: 40, size: 'max' });
  const property = fc.property(fc.nat(200), changes, (capacity, steps) => {
    const share = new Share(capacity);
    const held = [0, 1, 2].map(() => [0, 0, 0]);
    const sum = (amounts: number[]): number => amounts.reduce((a, b) => a + b);
    for (const [account, wanted] of steps) {
      const callers = held[account.tenant];
      const [own, ofTenant, free] = [callers[account.caller], sum(callers), capacity - sum(held.flat())];
      let available = 0;
      while (fitsShare(own + ofTenant + 2 * available + 1, free - available, 2)) available++;
      expect([share.ofCaller(account), share.ofTenant(account.tenant), share.free]).toEqual([own, ofTenant, free]);
      expect(share.available(account)).toBe(available);
      const amount = Math.max(-own, Math.min(wanted, available));
      share.add(account, amount);
      callers[account.caller] += amount;
    }
  });
  fc.assert(property);
});
