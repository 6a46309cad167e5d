import { decodeValue } from '@kimberlite/client/internal';
import {
  actionInputBytesMax,
  actionLeaseMs,
  countActions,
  decode,
  encode,
  failedActionKeptMs,
  nextExpiry,
  readInternal,
  stateHash,
} from '@kimberlite/kernel';
import { systemClient } from '@kimberlite/vsr';
import { describe, expect, test } from 'vitest';
import { Dispatcher } from '../../host/src/actions/dispatcher.ts';
import { overdueUs } from '../../host/src/actions/host-actions.ts';
import { mutation, reject, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';
import { moveDigest } from '../../kernel/src/move/move-digest.ts';

const functions = {
  mail: { kind: 'action', input: z.object({ to: z.string() }) },
  order: mutation(z.any(), ({ tx }, { name = 'mail', input = { to: 'ada' }, options, ending } = {}) => {
    const { runId } = tx.start(name, input, options);
    if (ending === 'throw') throw new Error('no');
    return ending === 'reject' ? reject('No') : runId;
  }),
  retry: mutation(z.string(), ({ tx }, runId) => tx.retryAction(runId).retried),
  cancel: mutation(z.string(), ({ tx }, runId) => tx.cancelAction(runId).cancelled),
};

/** A primary with a dispatcher, a port that the test controls, and a virtual clock. */
class Node extends Primary {
  names = ['mail', 'bulk'];
  slots = 30;
  limits = {};
  losesProposals = false;
  /** If set, every attempt succeeds after this time. */
  takesMs;
  attempts = [];
  running = new Set();
  proposals = [];
  warnings = [];
  tickAt = Infinity;
  dispatcher;

  constructor() {
    super(functions, []);
    this.failOver();
  }

  failOver() {
    this.dispatcher?.reset();
    this.dispatcher = new Dispatcher({
      queue: this.kernel.actions,
      nonce: String(this.timestamp),
      logger: { write: (_level, _message, fields) => this.warnings.push(fields) },
      tickWithin: (ms) => (this.tickAt = Math.min(this.tickAt, this.timestamp + ms * 1000)),
      propose: (body) => {
        this.proposals.push(body);
        if (!this.losesProposals) this.system(body);
      },
      port: {
        names: () => this.names,
        limits: (name) => this.limits[name],
        free: () => this.slots - this.running.size,
        run: (given, done) => {
          const attempt = {
            ...given,
            atMs: this.timestamp / 1000,
            end: (end) => (this.running.delete(attempt), done(end)),
          };
          this.attempts.push(attempt);
          this.running.add(attempt);
          return () => this.running.delete(attempt);
        },
      },
    });
    this.effects.length = 0;
    this.dispatcher.resume(this.state);
  }

  system(body) {
    this.commit([{ client: systemClient, body, checksum: '' }]);
  }

  pass(ms) {
    for (let left = ms; left > 0; left--) {
      this.timestamp += 1000;
      if ((nextExpiry(this.state) ?? Infinity) <= this.timestamp) this.commit(this.dueAfter(0));
      for (const each of this.running) if (this.timestamp / 1000 >= each.atMs + this.takesMs) each.end(ok);
      this.dispatcher.applied(this.effects.splice(0));
      if (this.tickAt > this.timestamp) continue;
      this.tickAt = Infinity;
      this.dispatcher.tick(this.state, this.timestamp);
    }
  }

  order(input?, caller?) {
    const [result] = this.send([call('order', input ?? {})], caller);
    this.pass(20);
    return result;
  }

  startMany(count, name, tenantId = 1) {
    const start = { type: 'StartAction', tenantId, name, input: '' };
    this.send([{ type: 'CreateTenant', tenantId, name: `t${tenantId}` }, ...Array(count).fill(start)]);
  }

  end(end, thenMs = 20) {
    this.attempts.at(-1).end(end);
    this.pass(thenMs);
  }

  get actions() {
    return this.rows('$actions');
  }
}

const ok = { type: 'ok' };
const failed = { type: 'failed', message: 'the provider is down' };

describe('starting', () => {
  test('an action runs with its input and caller, and leaves no row', () => {
    const node = new Node();
    const ada = { subject: 'ada', role: 'call', tenantId: 1, tables: null, issuer: null };
    // The first is logged as commands, and the second as changes.
    for (const to of ['first', 'second']) {
      const runId = node.order({ input: { to } }, ada);
      expect(node.attempts.at(-1)).toMatchObject({
        runId,
        name: 'mail',
        attempt: 1,
        caller: { id: 'ada', role: 'call' },
      });
      expect(decodeValue(node.attempts.at(-1).input)).toEqual({ to });
      expect(node.actions).toMatchObject([{ runId, state: 'running' }]);
      node.end(ok, 300);
    }
    expect(node.rows('$tenants')).toMatchObject([{ rows: 0, tables: 0 }]);
    expect([node.dispatcher.isBusy, node.tickAt]).toEqual([false, Infinity]);
  });

  test.each([
    [{ ending: 'reject' }, 'FunctionRejected'],
    [{ ending: 'throw' }, 'changed nothing'],
    [{ name: 'order' }, 'no action named'],
    [{ input: { to: 1 } }, 'would refuse its input'],
    [{ options: { retries: 3 } }, 'retries is not an option'],
    [{ options: { attempts: 0 } }, 'attempts'],
    [{ options: { at: new Date(), afterMs: 1 } }, 'excludes afterMs'],
    [{ input: { to: 'x'.repeat(actionInputBytesMax) } }, 'over the limit'],
  ])('a mutation that does not commit starts nothing (%#)', (input, reason) => {
    const node = new Node();
    expect(JSON.stringify(node.order(input))).toContain(reason);
    expect([node.attempts, node.actions]).toEqual([[], []]);
  });

  test('protocol version 3 refuses it, and says why', () => {
    const node = new Node();
    node.version = 3;
    expect(node.order().message).toContain('tx.start needs protocol version 4');
    expect(node.send([{ type: 'StartAction', tenantId: 1, name: 'mail', input: '' }])[0].message).toContain(
      'version 4',
    );
    expect(readInternal({ type: 'AdvanceActions', tenantId: 1, steps: [] }, 3).ok).toBe(false);
  });

  test('a delayed action waits for its time', () => {
    const node = new Node();
    node.order({ options: { afterMs: 500 } });
    node.order({ options: { at: new Date(node.timestamp / 1000 + 500) } });
    node.pass(450);
    expect(node.attempts).toHaveLength(0);
    node.pass(100);
    expect(node.attempts).toHaveLength(2);
  });

  test('a quota refuses new actions, but the largest one can still fail with any message', () => {
    const node = new Node();
    const long = '\u0001'.repeat(1024);
    const caller = { id: long, role: long, issuer: long };
    const input = 'x'.repeat(actionInputBytesMax);
    node.send([
      { type: 'StartAction', tenantId: 1, name: 'mail', runId: 'r'.repeat(256), input, caller, attempts: 1 },
      { type: 'SetQuota', tenantId: 1, quotaRows: 1 },
    ]);
    expect(node.order().code).toBe('QuotaExceeded');
    node.end({ type: 'failed', message: '\ud800'.repeat(1e6) });
    expect(node.actions).toMatchObject([{ state: 'failed', lastError: '\ufffd'.repeat(1024) }]);
  });
});

describe('failures', () => {
  test('the wait doubles until the attempts are used up, and a retry gives them all again', () => {
    const node = new Node();
    expect(countActions(node.state)).toEqual({ pending: 0, failed: 0 });
    const runId = node.order({ options: { attempts: 4, backoffMs: 100 } });
    for (const waitMs of [100, 200, 400]) {
      node.end(failed, waitMs);
      expect(node.running.size).toBe(0);
      node.pass(20);
      expect(node.running.size).toBe(1);
    }
    node.end(failed, 2000);
    expect(node.actions).toMatchObject([{ state: 'failed', failures: 4, lastError: failed.message }]);
    expect(countActions(node.state)).toEqual({ pending: 0, failed: 1 });
    expect(node.send([call('retry', runId), call('retry', runId), call('retry', 'other')])).toEqual([
      true,
      false,
      false,
    ]);
    node.pass(20);
    node.end(failed);
    expect(countActions(node.state)).toEqual({ pending: 1, failed: 0 });
    expect(node.attempts).toMatchObject([1, 2, 3, 4, 5].map((attempt) => ({ runId, attempt })));
  });

  test.each([
    [4, 100],
    [5, 150],
  ])('under protocol version %d, a jitter of a half gives a wait of %d ms', (version, waitMs) => {
    const node = Object.assign(new Node(), { version });
    node.order({ options: { backoffMs: 100 } });
    node.end({ ...failed, jitterPermille: 500 }, waitMs);
    expect(node.running.size).toBe(0);
    node.pass(20);
    expect(node.running.size).toBe(1);
  });

  test('a final failure is kept for 30 days', () => {
    const node = new Node();
    node.order();
    node.end({ ...failed, isFinal: true });
    node.commit(node.dueAfter(failedActionKeptMs - 100));
    expect(node.actions).toMatchObject([{ state: 'failed', failures: 1 }]);
    node.pass(200);
    expect(node.rows('$tenants')).toMatchObject([{ rows: 0 }]);
  });

  test('a module without the action costs neither attempts nor ops', () => {
    const node = new Node();
    node.names = ['bulk'];
    node.order({ options: { attempts: 1 } });
    node.pass(5000);
    expect([node.proposals, node.warnings]).toEqual([[], [{ tenantId: 1, action: 'mail' }]]);
    node.names = ['mail'];
    node.pass(600);
    node.end({ type: 'notRun' }, 600);
    expect(node.attempts).toMatchObject([{ attempt: 1 }, { attempt: 1 }]);
  });
});

describe('leases', () => {
  test('a long attempt keeps its lease, also if the clock jumps past it', () => {
    const node = new Node();
    node.order();
    node.pass(3 * actionLeaseMs);
    expect(node.actions).toMatchObject([{ state: 'running' }]);
    node.commit(node.dueAfter(3_600_000));
    node.pass(100);
    expect(node.actions).toMatchObject([{ state: 'running', attempt: 1 }]);
    node.end(ok);
    expect([node.attempts.length, node.actions]).toEqual([1, []]);
  });

  test('a new primary runs ready actions at once, and running ones after their leases', () => {
    const node = new Node();
    const first = node.order({ options: { attempts: 1 } });
    const [second] = node.send([call('order', {})]);
    const copy = decode(encode(node.state)).value;
    expect(stateHash(copy)).toBe(stateHash(node.state));
    node.state = copy;
    node.failOver();
    node.pass(actionLeaseMs - 100);
    expect([...node.running]).toMatchObject([{ runId: second }]);
    node.pass(200);
    expect(node.attempts.at(-1)).toMatchObject({ runId: first, attempt: 2 });
  });

  test('a pause records the ends of attempts, and begins none', () => {
    const node = new Node();
    node.order();
    const resume = node.dispatcher.pause();
    node.order();
    expect(node.dispatcher.unfinished).toBe(1);
    node.end(ok, 1000);
    expect([node.dispatcher.unfinished, node.actions]).toMatchObject([0, [{ attempt: 0 }]]);
    resume();
    node.pass(300);
    expect(node.attempts).toHaveLength(2);
  });

  test('nothing runs before its lease commits, and repeated proposals change nothing', () => {
    const node = new Node();
    node.losesProposals = true;
    node.order();
    expect(node.attempts).toEqual([]);
    node.losesProposals = false;
    node.pass(1500);
    node.end(failed);
    for (const body of node.proposals) node.system(body);
    expect(node.actions).toMatchObject([{ state: 'pending', attempt: 1, failures: 1 }]);
  });

  test('mutations do not conflict with a lease that is still replicating', () => {
    const node = new Node();
    node.losesProposals = true;
    node.order();
    const lease = [{ client: systemClient, body: node.proposals[0], checksum: '' }];
    const calls = node.expand([node.request([call('order', {}), call('order', {})])], [lease]);
    node.commit(lease);
    node.commit(calls);
    expect(node.actions.map(({ state }) => state)).toEqual(['running', 'pending', 'pending']);
  });

  test('a primary that cannot commit aborts an attempt when its lease ends', () => {
    const node = new Node();
    node.order();
    node.dispatcher.tickStalled(node.timestamp + (actionLeaseMs - 100) * 1000);
    expect(node.running.size).toBe(1);
    node.dispatcher.tickStalled(node.timestamp + actionLeaseMs * 1000);
    expect(node.running.size).toBe(0);
  });

  test.each([
    ['cancelling it', (runId) => call('cancel', runId)],
    ['deleting its tenant', () => ({ type: 'DeleteTenant', tenantId: 1 })],
  ])('%s aborts an action and erases its input', (_, command) => {
    const node = new Node();
    const holdsInput = () => Buffer.concat([...encode(node.state)]).includes('secret');
    const runId = node.order({ input: { to: 'secret' } });
    expect(holdsInput()).toBe(true);
    node.send([command(runId)]);
    node.pass(4000);
    expect([node.running.size, holdsInput()]).toEqual([0, false]);
  });
});

describe('sharing', () => {
  test("a backlog that hangs leaves slots to its tenant's other actions and to other tenants", () => {
    const node = new Node();
    for (const [name, tenantId] of [
      ['bulk', 1],
      ['mail', 1],
      ['bulk', 2],
      ['bulk', 3],
    ]) {
      node.startMany(100, name, tenantId);
      node.pass(30);
      expect(node.attempts.at(-1)).toMatchObject({ name, tenantId });
    }
    expect(node.running.size).toBeLessThanOrEqual(node.slots);
  });

  test('a single slot rotates between tenants and between their actions', () => {
    const node = Object.assign(new Node(), { slots: 1, takesMs: 10 });
    node.startMany(20, 'bulk');
    node.startMany(20, 'mail');
    node.startMany(20, 'bulk', 2);
    node.pass(200);
    const order = node.attempts.slice(0, 6).map(({ tenantId, name }) => name + tenantId);
    expect(order).toEqual(['mail1', 'bulk2', 'bulk1', 'bulk2', 'mail1', 'bulk2']);
  });

  test('a thousand actions of a second each run once, in few ops and three virtual seconds', () => {
    const node = Object.assign(new Node(), { slots: 1000, takesMs: 1000 });
    for (let i = 0; i < 5; i++) node.startMany(200, 'bulk');
    node.pass(3000);
    expect([node.attempts.length, node.actions]).toEqual([1000, []]);
    expect(node.proposals.length).toBeLessThan(30);
  });
});

describe('limits', () => {
  test.each([{ concurrency: 1 }, { perSecond: 10 }])(
    'tenants take turns at %o, and other actions do not wait',
    (bulk) => {
      const node = Object.assign(new Node(), { limits: { bulk }, takesMs: 90 });
      for (const tenantId of [1, 2, 3]) node.startMany(20, 'bulk', tenantId);
      node.pass(580);
      expect(node.attempts.map(({ tenantId }) => tenantId)).toEqual([1, 2, 3, 1, 2, 3]);
      node.startMany(5, 'mail');
      node.pass(20);
      expect(node.attempts.filter(({ name }) => name === 'mail')).toHaveLength(5);
    },
  );

  test.each([
    [0.5, 4100, 3],
    [5, 1100, 6],
    [1000, 100, 100],
  ])('%d a second begin evenly, also after idle time', (perSecond, ms, count) => {
    const node = Object.assign(new Node(), { limits: { mail: { perSecond } }, takesMs: 1, slots: 1000 });
    node.order();
    node.pass(5000);
    expect(node.tickAt).toBe(Infinity);
    node.startMany(200, 'mail');
    node.pass(ms);
    expect((node.attempts.length - 1) / count).toBeCloseTo(1, 1);
  });

  test.each([{ concurrency: 1 }, { perSecond: 2 }])('a backlog is overdue only while %o does not hold it', (bulk) => {
    const node = Object.assign(new Node(), { limits: { bulk }, takesMs: 500 });
    const overdueMs = () => overdueUs(node.kernel.actions, node.state, node.timestamp, node.dispatcher) / 1000;
    node.startMany(20, 'bulk');
    node.pass(2250);
    expect(overdueMs()).toBe(0);
    node.slots = 0;
    node.pass(2000);
    expect(overdueMs()).toBeGreaterThan(1500);
    // A backup leaves such an action to the primary.
    node.dispatcher.reset();
    expect(overdueMs()).toBe(0);
    node.limits = {};
    expect(overdueMs()).toBeGreaterThan(4000);
  });

  test('a frozen tenant gives up its turn, and a reload changes the limit', () => {
    const node = Object.assign(new Node(), { limits: { bulk: { concurrency: 2 } } });
    for (const tenantId of [1, 2]) node.startMany(5, 'bulk', tenantId);
    node.pass(300);
    node.send([{ type: 'FreezeTenant', tenantId: 1, frozen: true }]);
    node.limits.bulk = { concurrency: 4 };
    node.pass(300);
    expect(node.attempts.map(({ tenantId }) => tenantId)).toEqual([1, 2, 2, 2]);
    node.limits = {};
    node.pass(300);
    expect(node.attempts).toHaveLength(6);
  });
});

test('an older SDK, which calls an action as a mutation, learns why that fails', () => {
  const [outcome] = new Primary(functions, []).send([call('mail', { to: 'ada' })]);
  expect(outcome).toMatchObject({ code: 'FunctionNotFound', message: expect.stringContaining('is an action') });
});

describe('a held tenant', () => {
  const step = (step, more) => ({ type: 'MoveTenant', tenantId: 1, move: '1'.repeat(32), step, ...more });
  const begin = step('begin', { cluster: 'b'.repeat(32), endpoints: ['ws://b'] });
  const freeze = (frozen) => ({ type: 'FreezeTenant', tenantId: 1, frozen });

  test('a fence records the ends of attempts, and begins none', () => {
    const node = new Node();
    node.order();
    node.send([call('order', {}), begin, step('fence', { forMs: 500 })]);
    node.end(ok, 490);
    expect([node.attempts.length, node.actions.length]).toEqual([1, 1]);
    node.pass(500);
    expect(node.attempts).toHaveLength(2);
  });

  test('a freeze uses up no attempt', () => {
    const node = new Node();
    node.order({ options: { attempts: 1 } });
    node.send([call('order', {}), freeze(true)]);
    node.end(failed, 2_000);
    expect([node.attempts.length, node.tickAt]).toEqual([1, Infinity]);
    node.send([freeze(false)]);
    node.pass(50);
    expect(node.attempts).toHaveLength(3);
  });

  test('a release aborts its attempts, and a cancel begins the ready ones', () => {
    const node = new Node();
    node.order();
    node.send([call('order', {}), begin]);
    node.send([step('release', { copy: 1, digest: moveDigest(node.state, 1) })]);
    node.pass(20);
    expect([node.attempts.length, node.running.size, countActions(node.state).pending]).toEqual([1, 0, 0]);
    node.send([step('cancel', { copy: 1 })]);
    node.pass(20);
    expect(node.running.size).toBe(1);
  });
});
