import { expect, test } from 'vitest';
import { Bench } from './scripted-server.ts';

function send(...names: string[]) {
  const bench = new Bench();
  bench.open();
  const calls = names.map((name) => (name === 'query' ? bench.ask() : bench.command(name)));
  bench.flush();
  return { bench, first: bench.take(), fates: () => calls.map((call) => bench.fate(call)) };
}

function denyFirst(bench: Bench, { connection, session, number } = bench.take()): void {
  const refusal = { reason: 'denied', retryAfterMs: 0, view: 0, primary: 0, denied: [0] };
  bench.reply(connection, { type: 'refused', session, number, refusal });
}

test('an empty batch releases the query that follows a denied request', () => {
  const { bench, first, fates } = send('denied', 'query');
  denyFirst(bench, first);
  const again = bench.take();
  expect([again.number, bench.names(again), bench.queries.length]).toEqual([first.number, [], 1]);
  expect(fates()).toEqual(['PermissionDenied/not-applied', undefined]);
});

test.each(['first', 'shortened'])(
  'after a lost transmission, an allowed call gets its outcome from the %s body',
  (ran) => {
    const { bench, first, fates } = send('denied', 'allowed');
    bench.cut('ws://0');
    bench.comeBack();
    denyFirst(bench);
    const shortened = bench.take();
    expect(bench.names(shortened)).toEqual(['allowed']);
    bench.accept({ ...(ran === 'first' ? first : shortened), connection: shortened.connection }, 50);
    expect(fates()).toEqual(['PermissionDenied/unknown', 'ok']);
    expect(bench.settled.get(3)).toMatchObject({ outcome: { position: ran === 'first' ? 51 : 50 } });
  },
);

test('two denials of one body do not fail its allowed call', () => {
  const { bench, first, fates } = send('denied', 'allowed');
  bench.deliver(first.connection, [{ type: 'view', view: 3, primary: 0 }]);
  for (const copy of [first, bench.take()]) denyFirst(bench, copy);
  bench.welcome('ws://0', 3);
  denyFirst(bench);
  bench.accept(bench.take());
  expect(fates()).toEqual(['PermissionDenied/unknown', 'ok']);
});
