import { type ClientId, type ReplicaId, sha256Hasher, type View } from '@kimberlite/base';
import { decodeCommands, encodeCommand, encodeQuery } from '@kimberlite/wire';
import { describe, expect, test } from 'vitest';
import type { Deliver, DeliveryEnd } from '../src/session/flights/delivery.ts';
import { Flights } from '../src/session/flights/flights.ts';
import type { Refusal } from '../src/session/refusals.ts';
import type { CallResult } from '../src/session/session-types.ts';
import { Bench, type Reply } from './scripted-server.ts';

// One table of refusals, for the SDK's session and for the gateway's flights.

const names = ['first', 'second'];
const timeoutMs = 2_000;
const view = { view: 0 as View, primary: 0 as ReplicaId };
const refusalOf = (given: Partial<Refusal>): Refusal => ({
  reason: 'overloaded',
  retryAfterMs: 100,
  ...view,
  ...given,
});

/** A caller that has sent one request with both commands, or one query. */
interface Caller {
  /** Breaks the connection, and waits for the next transmission. */
  lose(): void;
  refuse(refusal: Refusal): void;
  wait(ms: number): void;
  /** The commands of the unanswered transmission, or null if there is none. */
  sent(): string[] | null;
  results(): (CallResult | undefined)[];
}

function sdk(isQuery = false): Caller {
  const bench = new Bench();
  bench.open();
  const calls = isQuery ? [bench.ask(timeoutMs)] : names.map((name) => bench.command(name, timeoutMs));
  bench.flush();
  return {
    lose() {
      bench.requests = [];
      bench.queries = [];
      bench.cut('ws://0');
      bench.comeBack();
    },
    refuse(refusal) {
      for (const { connection, query } of bench.queries.splice(0))
        bench.reply(connection, { type: 'query-refused', query, refusal });
      for (const { connection, session, number } of bench.requests.splice(0))
        bench.reply(connection, { type: 'refused', session, number, refusal });
    },
    wait: (ms) => bench.tick(ms),
    sent: () => (bench.requests[0] === undefined ? null : bench.names(bench.requests[0])),
    results: () => calls.map((call) => bench.settled.get(call)),
  };
}

function gateway(isQuery = false): Caller {
  let nowMs = 0;
  const timers: (() => void)[] = [];
  const unanswered: Parameters<Deliver>[] = [];
  const deliver: Deliver = (...given) => {
    unanswered.push(given);
    return () => unanswered.pop();
  };
  const flights = new Flights({
    self: view.primary,
    members: () => [view.primary],
    view: () => view,
    isServing: () => true,
    hasApplied: () => true,
    deliverTo: () => deliver,
    newClient: () => 'a'.repeat(32) as ClientId,
    hasher: sha256Hasher,
    nowMs: () => nowMs,
    after: (_, work) => timers.push(work),
  });
  const wait = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) {
      nowMs += 10;
      for (const work of timers.splice(0)) work();
    }
  };
  const end = (how: DeliveryEnd): void => unanswered.pop()?.[1](how);
  const reply = (given: object): void => end({ type: 'replied', messages: [{ type: 'reply', reply: given as Reply }] });
  const results: (CallResult | undefined)[] = [];
  const callOf = (packed: Uint8Array) => {
    const index = results.push(undefined) - 1;
    return {
      packed,
      isMutation: false,
      deadlineMs: timeoutMs,
      settle: (result: CallResult) => (results[index] = result),
    };
  };
  const sender = { address: 'a', isEncrypted: false };
  if (isQuery) flights.query(sender, { type: 'linearizable' }, callOf(encodeQuery({ tenantId: 1, table: 't' })));
  else {
    for (const name of names)
      flights.command(sender, 1, callOf(encodeCommand({ type: 'CreateTenant', tenantId: 1, name })));
    wait(10);
    reply({ type: 'registered', session: 1 });
  }
  return {
    wait,
    lose() {
      end({ type: 'lost', why: 'the link has closed' });
      wait(20);
    },
    refuse: (refusal) => reply({ type: isQuery ? 'query-refused' : 'refused', refusal }),
    sent() {
      const message = unanswered[0]?.[0].message;
      const commands = message?.type === 'request' ? decodeCommands(message.request.body) : null;
      return commands?.ok ? commands.value.map((command) => (command as { name: string }).name) : null;
    },
    results: () => results,
  };
}

const failuresOf = (caller: Caller): unknown[] =>
  caller.results().map((result) => (result?.type === 'failure' ? result.failure : result));

/** Refuses every transmission until the calls have timed out. */
function keepRefusing(caller: Caller, refusal: Refusal): void {
  for (let ms = 0; ms <= timeoutMs; ms += 10) {
    caller.refuse(refusal);
    caller.wait(10);
  }
}

const use = { usedBytes: 9, neededBytes: 2, limitBytes: 10 };
const heap = { commands: [1], ...use };

/** `ends` is what the first refusal ends: the second command, both, or neither of them. */
const table: [refusal: Partial<Refusal>, ends: 'second' | 'both' | 'neither', failure: object][] = [
  [{ reason: 'denied', denied: [1] }, 'second', { code: 'PermissionDenied', retryable: false }],
  [{ reason: 'denied' }, 'both', { code: 'PermissionDenied', retryable: false }],
  [{ reason: 'denied', denied: [7] }, 'both', { code: 'PermissionDenied', retryable: false }],
  [{ reason: 'denied', denied: [1], code: 'Unauthenticated' }, 'second', { code: 'Unauthenticated', retryable: false }],
  [{ reason: 'denied', code: 'Overloaded' }, 'both', { code: 'Overloaded', retryable: true }],
  [{ reason: 'invalid', command: 1 }, 'second', { code: 'InvalidCommand', retryable: false }],
  [{ reason: 'invalid' }, 'both', { code: 'InvalidCommand', retryable: false }],
  [
    { reason: 'heap-full', heap },
    'second',
    { code: 'QuotaExceeded', retryable: true, details: { scope: 'heap', ...use } },
  ],
  [{ reason: 'heap-full' }, 'both', { code: 'QuotaExceeded', retryable: true }],
  [{ reason: 'disk-full', heap }, 'second', { code: 'DiskFull', retryable: true, details: { scope: 'disk', ...use } }],
  [{ reason: 'disk-full' }, 'neither', { code: 'DiskFull', retryable: true }],
  [{ reason: 'overloaded' }, 'neither', { code: 'Overloaded', retryable: true }],
  [{ reason: 'window-full' }, 'neither', { code: 'Timeout', retryable: true }],
  [{ reason: 'unavailable' }, 'neither', { code: 'Timeout', retryable: true }],
];

describe.each([
  ['the SDK', sdk],
  ['the gateway', gateway],
])('%s', (_, start) => {
  test.each(table)('reports not-applied if every transmission is refused with %j', (given, ends, failure) => {
    const caller = start();
    const failed = { ...failure, outcome: 'not-applied' };
    caller.refuse(refusalOf(given));
    if (ends === 'neither') {
      expect(caller.results()).toEqual([undefined, undefined]);
      keepRefusing(caller, refusalOf(given));
    }
    expect(failuresOf(caller)).toMatchObject([ends === 'second' ? undefined : failed, failed]);
    expect(caller.sent()).toEqual(ends === 'second' ? ['first'] : null);
  });

  test.each(table)(
    'reports unknown if one transmission is lost and the rest are refused with %j',
    (given, _ends, failure) => {
      const caller = start();
      caller.lose();
      expect(caller.sent()).toEqual(names);
      keepRefusing(caller, refusalOf(given));
      const message = expect.stringContaining('may still take effect');
      const failed = { ...failure, message, outcome: 'unknown', retryable: false };
      expect(failuresOf(caller)).toMatchObject([failed, failed]);
    },
  );

  test('reports unknown if a request is never answered', () => {
    const caller = start();
    caller.wait(timeoutMs + 10);
    expect(failuresOf(caller)).toMatchObject(
      names.map(() => ({ code: 'Timeout', outcome: 'unknown', retryable: false })),
    );
  });

  const ofQueries = table.filter(([{ reason }]) => reason !== 'heap-full' && reason !== 'disk-full');
  test.each(ofQueries)('reports not-applied if a query is lost and then refused with %j', (given, _ends, failure) => {
    const caller = start(true);
    caller.lose();
    keepRefusing(caller, refusalOf(given));
    expect(failuresOf(caller)).toMatchObject([{ ...failure, outcome: 'not-applied' }]);
  });
});
