import { expect, test } from 'vitest';
import { FollowedChannel } from '../src/application/child/followed-channel.ts';
import { Ledger } from '../src/application/ledger.ts';

interface Doctored {
  /** What the subscriber gets: a message's position, a gap, or the code that ends the subscription. */
  readonly received: readonly (number | 'gap' | 'FunctionRejected' | 'Closed')[];
  /** The positions at which the guard refuses the subscriber. */
  readonly isRefused?: (position: number) => boolean;
  readonly hasOtherClaims?: boolean;
  readonly error?: string;
}

/** Judges a subscription that started between positions 5 and 15, to a channel with messages at 10, 20, 30 and 40. */
async function judge({ received, isRefused = () => false, hasOtherClaims = false, error }: Doctored) {
  const ledger = new Ledger({ users: 1, stepPlace: '', invariants: [] });
  const messages = [10, 20, 30, 40].map((position) => ({ position, index: 0, text: `"m${position}"` }));
  const history = {
    after: 5,
    committed: { messages, through: 50, error: error ?? null, close: () => {} },
    position: async () => 50,
    allows: async (positions: number[]) => positions.map((position) => !isRefused(position)),
    hasOtherClaims: async () => hasOtherClaims,
  };
  const snapshot = { gaps: 0, error: undefined };
  let [deliver, notify] = [() => {}, () => {}];
  const subscription = {
    getSnapshot: () => snapshot,
    subscribe: (listener) => (notify = listener),
    onMessage: (listener) => ((deliver = listener), () => {}),
  };
  const followed = new FollowedChannel(
    { now: () => 0, record: (event) => ledger.add(event) },
    { user: 0, name: 'chat', input: {}, subscription, history },
  );
  followed.startedBy(15);
  for (const each of received) {
    if (typeof each === 'number') deliver(`m${each}`, { id: `${each}-0`, position: each });
    else if (each === 'gap') snapshot.gaps++;
    else snapshot.error = { code: each };
    notify();
  }
  await followed.checkEnd(50, 0);
  return ledger.summary();
}

const from = (removal: number) => (position: number) => position >= removal;

test.each<[string, Doctored]>([
  ['has every message', { received: [10, 20, 30, 40] }],
  ['may have started after the first', { received: [20, 30, 40] }],
  ['was told of a gap', { received: [20, 'gap', 40] }],
  ['was told of a gap at the end', { received: [20, 'gap'] }],
  ['has closed', { received: [20, 'Closed'] }],
  ['was removed with a message', { received: [20, 'FunctionRejected'], isRefused: from(30) }],
  ['was removed and added again', { received: [20, 'FunctionRejected'], isRefused: (position) => position === 25 }],
  ['was removed only between messages', { received: [20, 30, 40], isRefused: (position) => position === 25 }],
])('passes a subscriber that %s', async (_, doctored) => {
  expect(await judge(doctored)).toMatchObject({ problems: [], channels: [{ unchecked: [] }] });
});

test.each<[string, Doctored]>([
  ['order check: it received "m20" of position 20 again or too late', { received: [20, 20, 30, 40] }],
  ['order check: it received "m30" of position 30 again or too late', { received: [20, 40, 30] }],
  ['order check: it received "m3" of position 3 again or too late', { received: [3, 20, 30, 40] }],
  ['order check: it received "m25" of position 25, which is not the', { received: [20, 25, 30, 40] }],
  ['completeness check: it skipped "m20"', { received: [30, 40] }],
  ['completeness check: it skipped "m30"', { received: [20, 40, 'Closed'] }],
  ['completeness check: it never received "m40"', { received: [20, 30] }],
  ['completeness check: it was refused without "m30"', { received: [20, 'FunctionRejected'], isRefused: from(31) }],
  ['removal check: it received "m30"', { received: [20, 30, 'FunctionRejected'], isRefused: from(30) }],
  ['removal check: it received "m30"', { received: [20, 30, 40], isRefused: (position) => position === 30 }],
  ['removal check: it has not ended', { received: [20, 30, 40], isRefused: from(45) }],
])('a subscription fails the %s', async (problem, doctored) => {
  const { problems, channels } = await judge(doctored);
  expect(problems).toEqual([expect.stringContaining(`the subscription to chat({}) of user 0 fails the ${problem}`)]);
  expect(channels[0].violations[problem.split(' ')[0]]).toBe(1);
});

test.each<[string, Doctored]>([
  ['the history is gone', { received: [40], error: 'the history is gone' }],
  ["the claims of a subscriber's token changed", { received: [20, 'FunctionRejected'], hasOtherClaims: true }],
  ['no earlier rows', { received: [20, 30, 40], isRefused: () => expect.unreachable('no earlier rows') }],
])('warns, and neither passes nor fails a check, if %s', async (reason, doctored) => {
  const { problems, warnings, channels } = await judge(doctored);
  expect(problems).toEqual([]);
  expect(warnings.join()).toContain(reason);
  expect(channels[0].unchecked).toContain('removal');
});
