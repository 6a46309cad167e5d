import { expect, test, vi } from 'vitest';
import { warnOfRollback } from '../src/driver/default-notices.ts';
import { Bench, statusOf } from './scripted-server.ts';

/** A client that has seen op 50, and has reconnected. The bench's further replies reflect op 1. */
function afterOp50(): Bench {
  const bench = new Bench();
  bench.open();
  const reply = bench.reply.bind(bench);
  vi.spyOn(bench, 'reply').mockImplementationOnce((connection, outcome) => reply(connection, { ...outcome, op: 50 }));
  write(bench);
  bench.cut('ws://0');
  bench.comeBack();
  return bench;
}

function write(bench: Bench): number {
  const call = bench.command('a');
  bench.flush();
  bench.accept(bench.take());
  return call;
}

function read(bench: Bench): number {
  const call = bench.ask();
  bench.flush();
  bench.answer(bench.queries.at(-1));
  return call;
}

const reported = [expect.stringContaining('went back from op 50 to 1')];

test.each([write, read])('a reply from before what the client has seen is reported once, and succeeds: %#', (call) => {
  const bench = afterOp50();
  expect([bench.fate(call(bench)), bench.fate(call(bench))]).toEqual(['ok', 'ok']);
  expect(bench.notices).toEqual(reported);
});

test("a shorter log is reported only from the current primary's status", () => {
  const bench = afterOp50();
  const { view } = bench.session.look();
  const { row } = statusOf(0, bench.members);
  const deliver = (status: object) => bench.deliver(bench.link('ws://0'), [{ type: 'status', ...status }]);
  deliver({ row: { ...row, view, op: 1 } });
  deliver({ row: { ...row, view, op: 50 }, isLeading: true });
  expect(bench.notices).toEqual([]);
  deliver({ row: { ...row, view, op: 1 }, isLeading: true });
  expect(bench.notices).toEqual(reported);
});

test('a client without onNotice prints only this notice', () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
  for (const code of ['TenantMoved', 'PositionWentBack']) warnOfRollback({ code, message: code, position: 1 });
  expect(warn.mock.calls).toEqual([['kimberlite: PositionWentBack']]);
});
