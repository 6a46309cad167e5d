import { encodeOutcomes, encodeQueryAnswer } from '@kimberlite/wire';
import { expect, it } from 'vitest';
import { Bench } from './scripted-server.ts';

const rejected = (code, more = {}) => ({
  ok: false,
  position: 1,
  error: { code, message: code, retryable: true, ...more },
});
const done = { ok: true, position: 1, op: 1, timestamp: 1, isReplay: false };
const [conflict, notRun] = [rejected('Conflict'), rejected('QuotaExceeded', { scope: 'batch' })];

/** Sends each list as one request. Names in capitals are mutations, and `?` is a read. */
function sending(...lists) {
  const bench = new Bench();
  bench.open();
  for (const list of lists) {
    for (const name of list) {
      if (name === '?') bench.ask();
      else bench.command(name, undefined, name < 'a');
    }
    bench.flush();
  }
  const reply = ({ connection, session, number }, outcomes, isHalted = true) => {
    const body = Uint8Array.of(...(isHalted ? [0xc2] : []), ...encodeOutcomes(outcomes));
    bench.reply(connection, { type: 'outcome', session, number, op: 1, timestamp: 1, body });
  };
  const names = () => bench.requests.flatMap((request) => bench.names(request)).join('');
  return { bench, reply, names, sent: bench.requests.splice(0), asked: bench.queries.splice(0) };
}

it.each([conflict, notRun])('sends everything from a halted call again in order, past the old numbers', (cause) => {
  const { bench, reply, names, sent, asked } = sending('AbCd', '?', 'e', 'F');
  reply(sent[0], [done, done, cause, notRun]);
  expect(names()).toBe('CdeF');
  expect(bench.requests[0]).toMatchObject({ number: sent[2].number + 1, floor: sent[2].number + 1 });
  expect(bench.queries).toMatchObject([
    { after: bench.requests.find((request) => bench.names(request).includes('d')).number },
  ]);
  bench.answer(asked[0]);
  reply(sent[1], [notRun]);
  expect([...bench.settled.keys()]).toEqual([1, 2, 3]);
});

it('waits for a lost reply before it acts on a later halted one, or on a read after it', () => {
  const { bench, reply, names, sent, asked } = sending('A', '?', 'B');
  bench.answer(asked[0]);
  reply(sent[1], [notRun]);
  expect([names(), bench.settled.size]).toEqual(['', 1]);
  reply(sent[0], [conflict]);
  expect(names()).toBe('AB');
});

it('sends only the mutation again if the cluster does not halt, and reports other rejections', () => {
  const { bench, reply, names, sent } = sending('AbC', 'd');
  reply(sent[0], [conflict, conflict, rejected('QuotaExceeded', { scope: 'rate' })], false);
  expect(names()).toBe('A');
  expect([3, 4].map((call) => bench.settled.get(call).failure.code)).toEqual(['Conflict', 'QuotaExceeded']);
});

it('makes smaller requests after one that did not fit its op', () => {
  const { bench, reply, sent } = sending('A'.repeat(40));
  reply(
    sent[0],
    Array.from({ length: 40 }, (_, i) => (i < 10 ? done : notRun)),
  );
  expect(bench.requests.map((request) => bench.names(request).length)).toEqual([10, 10, 10]);
});

it('repeats a read that a node of release 0.3.0 did not run, after a pause', () => {
  const { bench, asked } = sending('?');
  const body = encodeQueryAnswer({ ok: false, error: notRun.error });
  bench.reply(asked[0].connection, { type: 'answer', query: asked[0].query, op: 1, timestamp: 1, body });
  expect(bench.queries).toEqual([]);
  bench.tick(40);
  bench.answer(bench.queries[0]);
  expect(bench.settled.get(2).type).toBe('answer');
});
