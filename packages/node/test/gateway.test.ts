import { ok, randomChance, randomFloat, seedRandom, visitorAt } from '@kimberlite/base';
import { Flights } from '@kimberlite/client/embedded';
import { FunctionRunner, runCaller, vmSandbox } from '@kimberlite/functions/runtime';
import { holdTimersQuery } from '@kimberlite/kernel';
import { encodeCommand, encodeQuery } from '@kimberlite/wire/client';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Hosts } from '../../host/test/hosts.ts';
import { hasher } from '../../log/test/harness.ts';
import { RunCalls } from '../../app-runtime/src/actions/run-calls.ts';
import { readLinkMessage } from '../src/gateway/call-links.ts';

const table = { tenantId: 1, table: 't' };
const insert = (call) => ({ type: 'Insert', ...table, row: { call }, returning: true });
const holder = (role) => ({
  role,
  tenantId: 1,
  tables: null,
  issuer: null,
  subject: role,
  tokenId: null,
  issuedAtMs: 0,
});

/** The flights of one node, on real hosts in virtual time. `fault` decides what happens to each delivery. */
function start(isPrimary = false) {
  const hosts = new Hosts();
  hosts.send([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    {
      type: 'CreateTable',
      ...table,
      columns: { id: { type: 'int', generated: 'id' }, call: 'int' },
      primaryKey: ['id'],
    },
  ]);
  hosts.run(100);
  const self = isPrimary ? hosts.primary : hosts.backups[0];
  const link = { fault: () => null, delayMs: () => 1, targets: [], connections: [] };
  let count = 0;
  const deliverTo = (to) => (delivery, ended) => {
    const { client, sender, view, message } = delivery;
    const [connection, fault, delayMs] = [-++count, link.fault(to, delivery), link.delayMs()];
    let isWanted = true;
    const end = (how) => hosts.after(1, () => isWanted && ended(how));
    const replied = (messages) => fault === null && end({ type: 'replied', messages });
    const login = ok(sender.caller && { caller: sender.caller, isVerified: true });
    link.targets.push(to);
    link.connections.push(connection);
    if (fault === 'lost' || fault === 'unsent') end({ type: fault, why: 'the link has closed' });
    if (fault === 'lost' || fault === null)
      hosts.after(delayMs, () => [
        ...hosts.host(to).receiveCall(connection, { client, view, login, message, replied }),
      ]);
    return () => {
      isWanted = false;
      hosts.after(delayMs, () => hosts.host(to).clientClosed(connection));
    };
  };
  const flights = new Flights({
    self,
    deliverTo,
    hasher,
    members: () => [0, 1, 2],
    view: () => hosts.host(self).currentView(),
    isServing: () => hosts.host(self).inspect().intake.serving,
    hasApplied: (op) => hosts.host(self).inspect().applied >= op,
    newClient: () => String(++count).padStart(32, '0'),
    nowMs: () => hosts.nowMs,
    after: (ms, work) => hosts.after(ms, work),
  });
  const callOf = (packed, timeoutMs) => {
    const call = { packed, deadlineMs: hosts.nowMs + timeoutMs, settle: (result) => (call.result = result) };
    return call;
  };
  const write = (command, { group = {}, caller, timeoutMs = 60_000 } = {}) => {
    const call = callOf(encodeCommand(command), timeoutMs);
    flights.command({ caller }, group, call);
    return call;
  };
  const wait = (call) => {
    for (let ms = 0; ms < 61_000 && call.result === undefined; ms++) hosts.run(1);
    return call.result;
  };
  const read = (type = 'linearizable') => {
    const call = callOf(encodeQuery({ ...table, limit: 1000 }), 60_000);
    flights.query({}, { type }, call);
    return wait(call).answer.rows;
  };
  return { hosts, self, link, flights, callOf, write, wait, read };
}

test('through lost deliveries and failovers, a command commits once, and its caller learns the truth', () => {
  const check = (seed) => {
    const { hosts, link, write, wait, read } = start();
    const random = seedRandom(seed);
    link.fault = () => (randomChance(random, 0.2) ? 'lost' : randomChance(random, 0.1) ? 'unsent' : null);
    link.delayMs = () => 30 * randomFloat(random) ** 4;
    const calls = Array.from({ length: 200 }, (_, i) => {
      if (i % 70 === 20) {
        const cutOff = hosts.all.findIndex((host) => host.status().role === 'primary');
        hosts.drops = (from, to) => from === cutOff || to === cutOff;
      } else if (i % 70 === 60) hosts.drops = () => false;
      hosts.run(i % 3 === 0 ? Math.floor(200 * randomFloat(random)) : 0);
      return write(insert(i), { group: i % 2, timeoutMs: i % 5 === 0 ? 10 : 60_000 });
    });
    hosts.drops = () => false;
    const results = calls.map(wait);
    const rows = read();
    expect(hosts.host().status().view).toBeGreaterThan(1);
    for (const [i, { type, failure, outcome }] of results.entries()) {
      const own = rows.filter(({ call }) => call === i);
      if (type === 'outcome') expect(own.map(({ id }) => id)).toEqual([outcome.result.row.id]);
      else expect([i % 5, own.length <= (failure.outcome === 'unknown' ? 1 : 0)]).toEqual([0, true]);
    }
  };
  fc.assert(fc.property(fc.nat(), check), { numRuns: 4, endOnFailure: true });
});

test('callers reuse a session with their own rights, and a stuck flight holds up no other', () => {
  const { hosts, link, write, wait } = start();
  const sessions = () => hosts.host().inspect().clientTable.sessions.size;
  const before = sessions();
  const codes = ['write', 'read', 'write'].map(
    (role) => wait(write(insert(1), { caller: holder(role) })).failure?.code,
  );
  expect([codes, sessions() - before]).toEqual([[undefined, 'PermissionDenied', undefined], 1]);
  link.fault = (_, { sender }) => (sender.caller ? 'stuck' : null);
  const stuck = write(insert(2), { caller: holder('write') });
  expect([wait(write(insert(3))).type, stuck.result]).toEqual(['outcome', undefined]);
});

test('a silent member holds a call that has missed the primary only briefly', () => {
  const { hosts, link, write, wait, read } = start();
  for (const call of [() => wait(write(insert(1))).type === 'outcome', () => read().length === 1]) {
    const [startedMs, sent] = [hosts.nowMs, link.targets.length];
    link.fault = (to) => (link.targets.length === sent ? 'unsent' : to !== hosts.primary ? 'stuck' : null);
    expect(call()).toBe(true);
    expect(link.targets[sent + 1]).not.toBe(hosts.primary);
    expect(hosts.nowMs - startedMs).toBeLessThan(1000);
  }
});

test('a primary whose disk hangs takes its calls to the next one, and then goes there first', () => {
  const { hosts, self, link, write, wait } = start(true);
  wait(write(insert(1)));
  hosts.hungDisk = self;
  hosts.drops = (from) => from === self;
  expect(wait(write(insert(2), { timeoutMs: 5_000 })).type).toBe('outcome');
  link.targets.length = 0;
  expect([wait(write(insert(3))).type, link.targets.length]).toEqual(['outcome', 1]);
});

test('a call that is already late is not sent', () => {
  const { write, wait } = start();
  expect(wait(write(insert(1), { timeoutMs: 0 })).failure).toMatchObject({ code: 'Timeout', outcome: 'not-applied' });
});

test('a denied or invalid command fails alone', () => {
  const { write, wait } = start();
  const commands = [insert(1), { type: 'DropTable', ...table }, { type: 'Insert' }, insert(2)];
  const results = commands.map((command) => write(command, { group: 1, caller: holder('write') })).map(wait);
  expect(results.map(({ failure }) => failure?.code)).toEqual([
    undefined,
    'PermissionDenied',
    'InvalidCommand',
    undefined,
  ]);
});

test('a backup reads for itself, and asks the primary while it is cut off or has another module', () => {
  const { hosts, self, link, write, wait, read } = start();
  let count = 0;
  const readAfterWrite = (msMax) => {
    wait(write(insert(++count)));
    const [startedMs, sent] = [hosts.nowMs, link.targets.length];
    expect(read()).toHaveLength(count);
    expect(hosts.nowMs - startedMs).toBeLessThan(msMax);
    return link.targets.slice(sent);
  };
  expect(readAfterWrite(20)).toEqual([self]);
  hosts.drops = (_, to) => to === self;
  for (const msMax of [350, 20]) expect(readAfterWrite(msMax)).toEqual([self, hosts.primary]);
  hosts.drops = () => false;
  hosts.run(500);
  read();
  expect(readAfterWrite(20)).toEqual([self]);
  const replica = hosts.host(self).inspect();
  replica.machine = { ...replica.machine, codeId: () => 'next' };
  expect(readAfterWrite(20)).toEqual([self, hosts.primary]);
});

test.each([20, 500])('while read indexes come too late, reads %i ms apart do not wait for them', (pauseMs) => {
  const { hosts, self, link, read } = start();
  const readMs = () => {
    hosts.run(pauseMs);
    const startedMs = hosts.nowMs;
    read();
    return hosts.nowMs - startedMs;
  };
  hosts.delayMs = (type) => (type === 'read-index' ? 350 : 1);
  expect(Array.from({ length: 30 }, readMs).filter((ms) => ms > 20)).toHaveLength(1);
  hosts.delayMs = () => 1;
  for (let i = 0; i < 15; i++) readMs();
  expect(link.targets.at(-1)).toBe(self);
});

test('a backup that learns of a revocation during a read withholds the answer', () => {
  const { hosts, self, link, flights, callOf, write, wait } = start();
  const caller = { ...holder('read'), tokenId: 'stolen' };
  expect(wait(write({ type: 'RevokeTokens', tokenId: 'stolen' })).failure).toBeUndefined();
  expect(hosts.host(self).access.isRevoked(caller)).toBe(false);
  const call = callOf(encodeQuery(table), 5_000);
  flights.query({ caller }, { type: 'linearizable' }, call);
  expect([wait(call).failure?.code, link.targets.at(-1)]).toEqual(['Unauthenticated', self]);
});

test('only the primary holds timers for an export', () => {
  const { hosts, link, flights, callOf, wait } = start();
  const call = callOf(encodeQuery(holdTimersQuery(1)), 5_000);
  flights.query({}, { type: 'linearizable' }, call);
  expect([wait(call).type, link.targets.at(-1)]).toEqual(['answer', hosts.primary]);
});

test('a weak read includes what the node has acknowledged, and needs no primary', () => {
  const { hosts, self, link, write, wait, read } = start();
  hosts.run(500);
  expect([read('local'), link.targets]).toEqual([[], [self]]);
  hosts.drops = (_, to) => to === self;
  wait(write(insert(1)));
  expect(read('local')).toHaveLength(1);
  link.fault = (to) => (to === self ? null : 'stuck');
  expect(read('local')).toEqual([]);
});

test('a query that was sent again survives the late close of its first link', () => {
  const { hosts, link, flights, callOf, write, wait } = start();
  const position = wait(write(insert(1))).outcome.position + 1;
  const faults = ['lost', 'unsent'];
  link.fault = () => faults.shift() ?? null;
  const call = callOf(encodeQuery(table), 5_000);
  flights.query({}, { type: 'at-least', position }, call);
  hosts.run(100);
  expect([link.targets.at(-3), link.targets.at(-1)]).toEqual([hosts.primary, hosts.primary]);
  hosts.host().clientClosed(link.connections.at(-3));
  write(insert(2));
  expect(wait(call).type).toBe('answer');
});

test("a run's calls keep their order, and those of one kind go together", async () => {
  const rounds = [];
  let round;
  const call = (_, { name }) => {
    if (round === undefined) rounds.push([]);
    rounds.at(-1).push(name);
    return (round ??= new Promise(setImmediate).then(() => (round = undefined)));
  };
  const calls = new RunCalls({ gateway: () => ({ call, isMutation: (name) => name[0] === 'm' }) });
  const run = { job: { tenantId: 1, caller: { id: 'ada', role: 'call', issuer: null } } };
  await Promise.all(['m1', 'm2', 'm3', 'q1', 'q2', 'm4'].map((name) => calls.answer(run, { type: 'call', name })));
  expect(rounds).toEqual([['m1'], ['m2', 'm3'], ['q1', 'q2'], ['m4']]);
});

test("a started action's mutation has an identity until it is answered", async () => {
  const { startedCalls } = new FunctionRunner({ sandbox: vmSandbox() });
  const job = { tenantId: 1, runId: 'a', startedAt: 1, caller: { id: 'ada', role: 'call', issuer: null } };
  const call = async () => startedCalls.identityOf(1, job.caller, 'key:0') !== undefined;
  const calls = new RunCalls({ startedCalls, gateway: () => ({ call, isMutation: () => true }) });
  const { value } = await calls.answer({ job }, { type: 'call', name: 'renew', idempotencyKey: 'key:0' });
  expect([value, await call()]).toEqual([true, false]);
});

test("a link keeps a caller's whole identity, and takes any bytes without throwing", () => {
  const job = { tenantId: 1, address: 'a', caller: { id: 'anonymous', role: 'call', issuer: null } };
  const token = { ...holder('call'), subject: null, tables: ['t'], expiresAtMs: 5, isPerCall: true };
  for (const caller of [visitorAt('a\n'), runCaller({ job, holder: token })]) {
    const head = [1, 'a'.repeat(32), { caller, address: 'a', isEncrypted: true, isOfRun: true }];
    expect(readLinkMessage(Buffer.from(`${JSON.stringify(head)}\n\n`))).toEqual([head, Uint8Array.of(10)]);
  }
  const bytes = fc.oneof(
    fc.uint8Array(),
    fc.json().map((json) => `[1,${json}]\n`),
  );
  fc.assert(fc.property(bytes, (each) => readLinkMessage(Buffer.from(each)) === null));
});
