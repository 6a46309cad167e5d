import { EventEmitter, once } from 'node:events';
import { PassThrough } from 'node:stream';
import { ok, visitorAt } from '@kimberlite/base';
import { notPublicMessage, subjectLimitsDefault } from '@kimberlite/host';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HttpCallers } from '../src/callers/http-callers.ts';
import { bodyBytesMax, requestsMax } from '../src/callers/http-limits.ts';
import { SubjectQuotas } from '../src/callers/subject-quotas.ts';
import { LiveSettings } from '../src/config/live-settings.ts';
import { addressOf, proxyList } from '../src/network/client/source.ts';
import { Authenticator } from '../src/security/authenticator.ts';
import { CallTokenChecker } from '../src/client-port/call-token-checker.ts';
import { partialBytesMax, Visitors } from '../src/security/visitors.ts';

const metrics = { count: () => {}, gauge: () => {} };
const config = { clientsMax: 100, publicTenants: [1, 2] };
const visitorsOf = (changes = {}, options = {}) =>
  new Visitors({ ...config, ...changes }, { authMode: 'require', descriptorsMax: Infinity, metrics, ...options });

const proxies = proxyList(['10.0.0.0/8', 'fd00::1']);
const from = (remoteAddress, header) =>
  addressOf({ socket: { remoteAddress, remotePort: 5 }, headers: { 'x-forwarded-for': header } }, proxies);

test.each([
  ['192.0.2.1', '192.0.2.9', '192.0.2.1'],
  ['::ffff:192.0.2.1', undefined, '192.0.2.1'],
  ['::ffff:10.0.0.1', '192.0.2.9, 192.0.2.1:4711,10.0.0.2', '192.0.2.1'],
  ['fd00::1', '[2001:DB8:0:07::1]:443', '2001:db8:0:7::/64'],
  ['2001:db8::7:1:2:3:4', undefined, '2001:db8:0:7::/64'],
  ['10.0.0.1', '10.0.0.2', '10.0.0.2'],
  ['10.0.0.1', undefined, '10.0.0.1#5'],
  ['10.0.0.1', '192.0.2.9, unknown', '10.0.0.1#5'],
])('a request from %s that is forwarded for %s counts for %s', (peer, header, address) => {
  expect(from(peer, header)).toBe(address);
});

test('any header gives an address that is safe to put into another header', () => {
  const part = fc.oneof(fc.ipV6(), fc.ipV4Extended(), fc.string(), fc.constantFrom(',', ':', '[', ']', '%', 'relay'));
  const isSafe = (parts) => /^[\da-f.:/#]+$/.test(from('10.0.0.1', parts.join('')));
  fc.assert(fc.property(fc.array(part, { maxLength: 3 }), isSafe), { numRuns: 2000 });
});

test("a proxy's connection has the address of each request, until the proxy is no longer trusted", () => {
  const visitors = visitorsOf({ trustedProxies: ['10.0.0.1'] });
  const socket = { remoteAddress: '10.0.0.1', remotePort: 5 };
  const forwarding = (header) => visitors.addressOf({ socket, headers: { 'x-forwarded-for': header } });
  const headers = ['192.0.2.1', '192.0.2.1', undefined, '192.0.2.2'];
  expect(headers.map(forwarding)).toEqual(['192.0.2.1', '192.0.2.1', '10.0.0.1#5', '192.0.2.2']);
  visitors.configure(config);
  expect(forwarding('192.0.2.2')).toBe('10.0.0.1');
});

test('there are visitors only where tokens are required and a tenant is public', () => {
  expect(visitorsOf().credentialsOf('a').caller.isVisitor).toBe(true);
  expect(visitorsOf({ publicTenants: undefined }).credentialsOf('a')).toBeUndefined();
  expect(visitorsOf({}, { authMode: 'allow' }).credentialsOf('a')).toBeUndefined();
  expect([visitorsOf().admits(3), visitorsOf({ publicTenants: ['all'] }).admits(3)]).toEqual([false, true]);
});

test('visitors leave most file descriptors, and are disconnected when a tenant stops being public', async () => {
  const [visitors, socket] = [visitorsOf({}, { descriptorsMax: 6 }), new PassThrough()];
  expect(visitors.connect('a', socket)).toBeNull();
  expect(visitors.connect('b', new PassThrough())).toContain('open file limit');
  visitors.configure({ ...config, publicTenants: [1, 2, 3] });
  expect(socket.destroyed).toBe(false);
  visitors.configure(config);
  await once(socket, 'close');
  expect(visitors.connect('b', new PassThrough())).toBeNull();
});

test.each([
  [{}, [2250, 128], [1536, 128]],
  [{ visitorConnections: 128 }, [128, 128], [128, 128]],
  [{ visitorCallsPerSecond: 100 }, [2250, 128], [400, 400]],
])('with %o, two addresses get %j connections and %j running requests', (keys, connections, requests) => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const visitors = visitorsOf({ clientsMax: 6000, ...keys });
  const { subjectLimits } = new LiveSettings(keys);
  const quotas = new SubjectQuotas({ visitors, metrics, subjectLimits: () => subjectLimits, callWaitMs: () => 0 });
  const fill = (takes) =>
    ['a', 'b'].map((address) => {
      let count = 0;
      while (takes(address)) count++;
      return count;
    });
  expect(fill((address) => visitors.connect(address, new EventEmitter()) === null)).toEqual(connections);
  expect(fill((address) => !quotas.admit(visitorAt(address)) && quotas.begin(visitorAt(address)))).toEqual(requests);
});

test('the unfinished frames of visitors share a limit, which spares small ones', () => {
  const visitors = visitorsOf();
  const send = (length, isComplete = false) => {
    const [webSocket, socket] = [new EventEmitter(), new PassThrough()];
    visitors.limitPartialFrames(webSocket, socket);
    socket.emit('data', { length });
    if (isComplete) webSocket.emit('message', { length });
    return socket.destroyed;
  };
  const { total, small } = partialBytesMax;
  expect([send(total, true), send(total), send(small), send(small + 1)]).toEqual([false, false, false, true]);
});

test('running HTTP requests and their bodies are limited for each address and for all visitors', () => {
  const visitors = visitorsOf({ visitorConnections: 2 });
  const quotas = new SubjectQuotas({
    visitors,
    metrics,
    subjectLimits: () => subjectLimitsDefault,
    callWaitMs: () => 0,
  });
  const begin = (address) => quotas.begin(visitorAt(address));
  const admit = (address) => quotas.admit(visitorAt(address))?.status;
  const shares = ['a', 'a', 'b', 'c', 'd'].map(begin);
  expect([admit('a'), admit('b')]).toEqual([429, undefined]);
  const reserve = (i, bytes) => shares[i].reserve(bytes)?.status;
  expect([reserve(0, 6 * bodyBytesMax), reserve(1, 1)]).toEqual([undefined, 429]);
  expect([reserve(2, bodyBytesMax), reserve(3, bodyBytesMax)]).toEqual([undefined, 429]);
  // Its body has used up its rate.
  expect(admit('b')).toBe(429);
  while (shares.length < requestsMax / 2) shares.push(begin(`${shares.length}`));
  expect(admit('e')).toBe(429);
  expect(quotas.admit({ role: 'call', subject: 'ada' })).toBeNull();
  for (const share of shares) share.end();
  expect([admit('e'), begin('e').reserve(bodyBytesMax)]).toEqual([undefined, null]);
});

test("a call's token is verified once, and one that waits for its provider gets no verdict", async () => {
  const credentials = { caller: { subject: 'ada' }, isVerified: true };
  const login = vi.fn((token) => (token === 'stalled' ? new Promise(() => {}) : Promise.resolve(ok(credentials))));
  const checker = new CallTokenChecker(new Authenticator({ verifier: { verify: login } }));
  for (const tokens of [['stalled', 'good'], ['good']]) {
    const verdicts = new Map();
    for (const step of checker.check({ tokens: new Set(tokens), verdicts }, { address: 'a' })) await step;
    expect([...verdicts]).toMatchObject([['good', { value: { subject: 'ada' } }]]);
  }
  expect(login).toHaveBeenCalledTimes(2);
});

test("a visitor's run loses its access when its tenant is no longer public", () => {
  const visitors = visitorsOf();
  const callers = new HttpCallers({ visitors, metrics, subjectLimits: () => subjectLimitsDefault });
  const visitor = visitors.credentialsOf('192.0.2.1');
  visitors.configure({ ...config, publicTenants: [1] });
  expect([1, 2].map((tenantId) => callers.lapseOf(visitor, tenantId))).toEqual([null, notPublicMessage]);
});

test('a slow body ends only under pressure', () => {
  const quotas = new SubjectQuotas({ visitors: visitorsOf(), metrics, subjectLimits: () => subjectLimitsDefault });
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const slow = quotas.begin(visitorAt('a'));
  now.mockReturnValue(60_000);
  const alone = slow.reserve(1);
  const others = Array.from({ length: requestsMax / 2 - 1 }, (_, i) => quotas.begin(visitorAt(`${i}`)));
  const crowded = [slow.reserve(0)?.status, others[0].reserve(1)];
  now.mockRestore();
  expect([alone, crowded]).toEqual([null, [429, null]]);
});
