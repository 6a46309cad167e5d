import { expect, it } from 'vitest';
import { type Flooded, judgeFlood } from '../src/scenarios/web-flood.ts';

const calm: Flooded = {
  failures: [],
  orders: [1, 2],
  mails: [2, 1],
  viewChanges: { before: 0, after: 1 },
  endedProcesses: 0,
  residentBytes: [1, 2 ** 29],
  wrongAnswers: [],
};

it.each<[Partial<Flooded>, string]>([
  [{ failures: ['GET /: 503'] }, 'users failed, first GET /: 503'],
  [{ mails: [1, 2, 1] }, 'ran again 1 time'],
  [{ mails: [1] }, '1 started action(s) never ran'],
  [{ viewChanges: { before: 1, after: 1 } }, "before the primary's restart"],
  [{ viewChanges: { before: 0, after: 2 } }, "2 times with the primary's restart"],
  [{ endedProcesses: 1 }, 'a process of the routes ended'],
  [{ residentBytes: [1, 2 ** 29 + 1] }, 'took 513 MiB'],
  [{ residentBytes: [1, 0] }, 'node 1 never reported'],
  [{ wrongAnswers: ['uploads: 500 instead of 200'] }, 'first uploads: 500'],
])('%j fails a web flood', (seen, problem) => {
  expect(judgeFlood({ ...calm, ...seen })).toEqual([expect.stringContaining(problem)]);
});
