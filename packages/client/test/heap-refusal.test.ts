import { expect, test } from 'vitest';
import { Bench } from './scripted-server.ts';

function sendBatch() {
  const bench = new Bench();
  bench.open();
  const calls = ['insert', 'delete'].map((name) => bench.command(name));
  bench.flush();
  return { bench, fates: () => calls.map((call) => bench.fate(call)) };
}

function refuseInsert(bench: Bench): void {
  const { connection, session, number } = bench.take();
  const heap = { commands: [0], usedBytes: 9, neededBytes: 2, limitBytes: 10 };
  const refusal = { reason: 'heap-full', retryAfterMs: 10, view: 0, primary: 0, heap };
  bench.reply(connection, { type: 'refused', session, number, refusal });
}

test('a delete is sent again without the refused insert of its batch', () => {
  const { bench, fates } = sendBatch();
  refuseInsert(bench);
  const again = bench.take();
  expect(bench.names(again)).toEqual(['delete']);
  bench.accept(again);
  expect(fates()).toEqual(['QuotaExceeded/not-applied', 'ok']);
});

test('the outcome is unknown if an earlier transmission may have been admitted', () => {
  const { bench, fates } = sendBatch();
  bench.take();
  bench.cut('ws://0');
  bench.comeBack();
  refuseInsert(bench);
  expect(fates()).toEqual(['QuotaExceeded/unknown', 'QuotaExceeded/unknown']);
});
