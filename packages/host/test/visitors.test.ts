import {
  err,
  ok,
  queryQueueBytesMax,
  queryQueueMax,
  requestQueueBytesMax,
  requestQueueMax,
  visitorAt,
} from '@kimberlite/base';
import { expect, test } from 'vitest';
import { AuditLog } from '../src/clients/audit-log.ts';
import { gatherVerdicts } from '../src/clients/call-tokens.ts';
import { MessageChecks } from '../src/clients/message-checks.ts';
import { CallRates, subjectLimitsDefault, visitorLimitsDefault } from '../src/clients/subject-limits.ts';
import { admitsVisitorQuery, admitsVisitorRequest } from '../src/clients/visitors.ts';
import { WatchMemory } from '../src/watches/watch-memory.ts';

test('each address has a rate, and all addresses have one together', () => {
  const visitors = { callsPerSecond: 10, callsPerSecondTotal: 25, liveQueries: 1 };
  const rates = new CallRates(
    () => ({ ...subjectLimitsDefault, visitors }),
    () => 0,
  );
  const callsUntilRefused = (caller) => {
    let calls = 0;
    for (; rates.waitMs(caller) === 0; calls++) rates.charge(caller, 1);
    return calls;
  };
  expect(['a', 'b', 'c', 'd'].map(visitorAt).map(callsUntilRefused)).toEqual([40, 40, 20, 0]);
  expect(callsUntilRefused({ role: 'call', tenantId: 'all', issuer: null, subject: 'a' })).toBe(20_000);
});

const limitsWith = (isSoft) => () => ({
  ...subjectLimitsDefault,
  visitors: { ...visitorLimitsDefault, soft: { callsPerSecond: isSoft, liveQueries: isSoft } },
});

test.each([
  [true, [0, 1000]],
  [false, [6500, 1_196_500]],
])('uploads pause only their own address (soft rate: %s)', (isSoft, waitsMs) => {
  const rates = new CallRates(limitsWith(isSoft), () => 0);
  const waitAfter = (uploads) => {
    for (let i = 0; i < uploads; i++) rates.charge(visitorAt('a'), 1000);
    return rates.waitMs(visitorAt('a'));
  };
  expect([1, 119].map(waitAfter)).toEqual(waitsMs);
  rates.charge(visitorAt('b'), 300);
  expect(rates.waitMs(visitorAt('b'))).toBe(0);
});

test.each([true, false])('an address exceeds a limit of live queries only with spare memory (soft: %s)', (isSoft) => {
  const memory = new WatchMemory(0);
  const ports = { clock: { read: () => ({ monotonicUs: 0 }) }, metrics: { count: () => {} } };
  const checks = new MessageChecks({
    access: { callerOf: () => visitorAt('a'), authorizeCall: () => null },
    host: { stateMachine: {}, ports, subjectLimits: limitsWith(isSoft) },
    liveCountOf: () => 5000,
    hasSpareMemory: () => memory.hasSpare,
  });
  const refusal = () => checks.refusal(1, { type: 'watch', set: 1, body: new Uint8Array() });
  expect(refusal() === null).toBe(isSoft);
  while (memory.hasSpare) memory.add('t', 65_536);
  expect(refusal().message).toContain('visitorLiveQueries');
  expect(memory.visitorProblem('t', 65_536)).toBeNull();
});

test('the denials of all visitors take a few short log lines a minute', () => {
  let monotonicUs = 0;
  const lengths = [];
  const log = new AuditLog({
    clock: { read: () => ({ monotonicUs }) },
    metrics: { count: () => {} },
    journal: { write: (_level, _message, { reason }) => lengths.push(reason.length) },
  });
  for (; monotonicUs < 120e6; monotonicUs += 1e6) log.denial(visitorAt(`${monotonicUs}`), 'x'.repeat(5000));
  expect(lengths).toEqual(Array(40).fill(1000));
});

test('visitors leave most of the queue of requests', () => {
  const admits = (queuedCount, queuedBytes, arriving) =>
    admitsVisitorRequest({ intake: { queuedCount, queuedBytes } }, arriving);
  const [count, bytes] = [requestQueueMax / 4 - 1, requestQueueBytesMax / 4 - 1];
  expect([admits(count, bytes, 0), admits(count, 0, 1), admits(1, bytes + 1, 0)]).toEqual([true, false, false]);
});

test('visitors leave much of the queue of queries, even with the largest inputs that pass', () => {
  const none = { size: 0 };
  const reading = { queries: none, positionQueries: { size: 0 }, answering: { count: 0, running: none } };
  let totalBytes = 0;
  for (let bytes = 1_048_576; bytes > 0; bytes -= 64) {
    for (; admitsVisitorQuery({ reading }, 0, bytes); totalBytes += bytes) reading.positionQueries.size++;
  }
  expect(reading.positionQueries.size).toBe(queryQueueMax / 4);
  expect(totalBytes).toBeLessThan(0.55 * queryQueueBytesMax);
});

test.each([1, 50])("visitors of %i tenants leave memory for users' live queries", (tenants) => {
  const memory = new WatchMemory(0);
  const fill = (topic, problem) => {
    let count = 0;
    for (; problem() === null; count++) memory.add(topic, 65_536);
    return count;
  };
  for (let i = 0; i < tenants; i++) fill(`t${i}`, () => memory.visitorProblem(`t${i}`, 65_536));
  expect(fill('t0', () => memory.sizeProblem(0, 't0', 65_536))).toBeGreaterThan(tenants === 1 ? 1000 : 500);
});

test.each([3, 4])(
  'with protocol %i in force, writes of visitors and with a token per call need version 4',
  (inForce) => {
    const checks = new MessageChecks({
      access: { callerOf: () => visitorAt('a'), screen: () => null, authorizeCall: () => null },
      host: { stateMachine: {}, ports: { clock: { read: () => ({ monotonicUs: 0 }) } } },
      replica: () => ({ versions: { inForce }, intake: { serving: true, queuedCount: 0, queuedBytes: 0 } }),
      arriving: () => 0,
    });
    // That check refuses with the same reason.
    checks.premature.includes = () => false;
    const request = { type: 'request', request: { number: 0, body: new Uint8Array() } };
    const verdicts = new Map([['t', ok({ role: 'call', subject: 'ada' })]]);
    const codeOf = (message) => checks.callersOf(1, message, [{ token: 't' }], { verdicts }).error?.code;
    expect(checks.refusal(1, request)?.reason).toBe(inForce < 4 ? 'recovering' : undefined);
    expect(codeOf(request)).toBe(inForce < 4 ? 'Overloaded' : undefined);
    expect(codeOf({ type: 'query' })).toBeUndefined();
  },
);

test("calls that are denied together get none of each other's messages", () => {
  const expired = (message) => err({ code: 'Unauthenticated', message });
  const verdicts = [ok({}), expired('at noon'), null, err({ message: 'role' }), expired('at one')];
  expect(gatherVerdicts(verdicts.slice(0, 4)).error).toMatchObject({ denied: [1], message: 'at noon' });
  expect(gatherVerdicts(verdicts).error).toMatchObject({
    denied: [1, 4],
    message: expect.stringContaining('or revoked'),
  });
});
