import type { ClientReply } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { RequestTimer, timedRequestsMax } from '../src/monitors/request-timer.ts';

function timing() {
  const seen = { nowUs: 0, readings: 0, durations: [] as string[] };
  const read = () => {
    seen.readings += 1;
    return { monotonicUs: seen.nowUs, realtimeUs: 0 };
  };
  const timer = new RequestTimer({ read }, (kind, durationUs) => seen.durations.push(`${kind} ${durationUs}`));
  const iteration = (nowUs: number, work: () => void): void => {
    seen.nowUs = nowUs;
    work();
    timer.flushed();
  };
  const reply = (connection: number, type: ClientReply['type'], number = 0): void =>
    timer.replied(connection, { type, number, query: number } as ClientReply);
  return { timer, seen, iteration, reply };
}

test('a request is timed once, from its first arrival on its connection', () => {
  const { timer, seen, iteration, reply } = timing();
  iteration(100, () => timer.arrived(1, 'write', 7));
  iteration(200, () => {
    timer.arrived(1, 'write', 7);
    timer.arrived(2, 'write', 7);
    timer.arrived(1, 'read', 7);
  });
  iteration(500, () => {
    for (const connection of [1, 1, 2]) reply(connection, 'outcome', 7);
    reply(1, 'answer', 7);
  });
  expect(seen.durations).toEqual(['write 400', 'write 300', 'read 300']);
  expect(seen.readings).toBe(3);
});

test.each(['refused', 'mismatch', 'evicted', 'registered'] as const)('after %s, a request is timed again', (type) => {
  const { timer, seen, iteration, reply } = timing();
  iteration(100, () => timer.arrived(1, 'write', 1));
  iteration(200, () => reply(1, type, 1));
  iteration(300, () => timer.arrived(1, 'write', 1));
  iteration(350, () => reply(1, 'outcome', 1));
  expect(seen.durations).toEqual(['write 50']);
});

test('closed connections and unanswered requests do not pile up', () => {
  const { timer, seen, iteration, reply } = timing();
  iteration(100, () => {
    timer.arrived(2, 'read', 0);
    timer.close(2);
    for (let query = 0; query <= timedRequestsMax; query++) timer.arrived(1, 'read', query);
  });
  iteration(200, () => {
    reply(2, 'answer', 0);
    reply(1, 'answer', 0);
    reply(1, 'answer', timedRequestsMax);
  });
  expect(seen.durations).toEqual(['read 100']);
});
