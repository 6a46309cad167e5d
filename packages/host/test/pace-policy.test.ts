import { describe, expect, test } from 'vitest';
import { type Scenario, simulate, type Voter } from './catch-up-model.ts';

// Unless a test says otherwise, each voter is down for the first 60 seconds, and the unlimited rate of writes is 1.

type Workload = Omit<Scenario, 'voters'>;

const steady: Workload = { load: { rate: 1 }, capacity: 10 };
/** Each write waits for a second. */
const saturating: Workload = { load: { outstanding: 1 }, capacity: 1 };
/** A few callers that each wait for their last write, and so slow down although writes are quick. */
const fewCallers: Workload = { load: { outstanding: 0.05 }, capacity: 10 };
const bursts: Workload = { load: { rate: (second) => (second % 30 < 8 ? 3.75 : 0) }, capacity: 3 };
const seeds = [1, 2, 3, 4, 5, 6, 7, 8];

describe('writes are not limited for a voter that catches up by itself', () => {
  test.each<[string, Workload, Voter]>([
    ['a link with much to spare', steady, { speed: 10, link: 10 }],
    ['a link of 2.2 times the writes', steady, { speed: 10, link: 2.2 }],
    ['a link so narrow that the lag grows for minutes', steady, { speed: 10, link: 1.15 }],
    ['a narrow link and saturating writes', saturating, { speed: 10, link: 1.7 }],
    ['a narrow link on which repair displaces new prepares', steady, { speed: 10, link: 1.3, isGreedy: true }],
    ['a link that fails again', steady, { speed: 10, link: 1.7, isDown: (s) => s < 60 || (s > 100 && s < 105) }],
    ['a voter that is barely faster than steady writes', steady, { speed: 1.1 }],
    ['a voter that is barely faster than a few callers', fewCallers, { speed: 1.1 }],
    ['a voter that is much faster than saturating writes', saturating, { speed: 2 }],
    ['a distant voter that gains on saturating writes', saturating, { speed: 1.3, link: 3, checkpoint: 300 }],
    ['a voter that stalls for each checkpoint', steady, { speed: (s) => (s % 20 < 10 ? 2.6 : 0) }],
    ['a long fetch of a checkpoint under steady writes', steady, { speed: 3, link: 3, checkpoint: 400 }],
    ['a long fetch of a checkpoint under saturating writes', saturating, { speed: 5, link: 3, checkpoint: 400 }],
    ['bursts that outrun a returning voter', bursts, { speed: 1.3 }],
    ['a load that ends', { load: { rate: (s) => (s < 70 ? 1 : 0) }, capacity: 10 }, { speed: 0.8 }],
  ])('%s', (_, workload, voter) => {
    const { pacedSeconds, caughtUpAt } = simulate({ ...workload, voters: [voter] });
    expect(pacedSeconds).toBe(0);
    expect(caughtUpAt[0]).toBeLessThan(900);
  });

  test('except for a round, if saturating writes leave it a moderate lag', () => {
    expect(simulate({ ...saturating, voters: [{ speed: 1.5 }] }).pacedSeconds).toBeLessThan(31);
  });

  test('bursts that outrun a voter that was never down', () => {
    const voter = { speed: 1.6, isDown: () => false };
    expect(simulate({ ...bursts, seconds: 300, voters: [voter] }).pacedSeconds).toBe(0);
  });

  test.each(seeds)('noisy rates (seed %d)', (noiseSeed) => {
    for (const voter of [{ speed: 10, link: 1.3 }, { speed: 2 }])
      expect(simulate({ ...steady, noiseSeed, voters: [voter] }).pacedSeconds).toBe(0);
  });
});

describe('a voter that would never catch up does, while writes keep a quarter of their rate', () => {
  test.each<[string, number, Workload, Voter]>([
    ['as fast as saturating writes', 270, saturating, { speed: 1 }],
    ['slower than saturating writes', 540, saturating, { speed: 0.7 }],
    ['losing a prepare every 20 seconds', 540, saturating, { speed: 0.95, lossSeconds: 20 }],
    ['as fast as a few callers', 260, fewCallers, { speed: 1 }],
    ['behind a link that cannot carry the writes', 400, saturating, { speed: 10, link: 0.9, isGreedy: true }],
    ['stalling for each checkpoint', 260, saturating, { speed: (s) => (s % 16 < 8 ? 2 : 0) }],
    ['after fetching a checkpoint', 250, saturating, { speed: 1, link: 3, checkpoint: 100 }],
    ['short of CPU until writes slow down', 210, saturating, { speed: (_, isPaced) => (isPaced ? 2 : 1) }],
    [
      'under a schedule that overloads the primary',
      300,
      { load: { rate: 1.2, queuedMax: 4 }, capacity: 1 },
      { speed: 1 },
    ],
  ])('%s, by second %d', (_, second, workload, voter) => {
    const { caughtUpAt, limitMin, waitMax } = simulate({ ...workload, voters: [voter] });
    expect(caughtUpAt[0]).toBeLessThan(second);
    expect(limitMin).toBeGreaterThan(0.245);
    expect(waitMax).toBeLessThanOrEqual(10);
  });

  test.each(seeds)('noisy rates (seed %d)', (noiseSeed) => {
    expect(simulate({ ...saturating, noiseSeed, voters: [{ speed: 0.9 }] }).caughtUpAt[0]).toBeLessThan(400);
  });

  test('a voter that is quick only until its first checkpoint, by second 170', () => {
    const voter = { speed: (second) => (second < 125 ? 1.5 : 1) };
    expect(simulate({ ...saturating, voters: [voter] }).caughtUpAt[0]).toBeLessThan(170);
  });

  test('a short lag costs little, and the limit ends with it', () => {
    const voter = { speed: 1, isDown: (second) => second > 20 && second < 25 };
    const { caughtUpAt, limitMin, pacedUntil } = simulate({ ...saturating, seconds: 200, voters: [voter] });
    expect(limitMin).toBeGreaterThan(0.6);
    expect(Math.abs(pacedUntil - caughtUpAt[0])).toBeLessThan(3);
  });

  test('a voter that keeps falling behind costs no more than the difference in speed', () => {
    const voter = { speed: 0.8, isDown: () => false };
    const { written } = simulate({ ...saturating, seconds: 900, voters: [voter] });
    expect(written / 900).toBeCloseTo(0.8, 1);
  });

  test('several voters all catch up, the nearest first, and one that is stuck holds up none of them', () => {
    const voters = [{ speed: 0 }, { speed: 0.9 }, { speed: 1, isDown: (second) => second > 40 && second < 60 }];
    const [stuck, far, near] = simulate({ ...saturating, seconds: 300, voters }).caughtUpAt;
    expect([stuck, near < far, far < 300]).toEqual([Infinity, true, true]);
  });

  test('the limit follows a rise of the load', () => {
    const rate = (second: number): number => (second < 160 ? 1 : 10);
    const scenario = { load: { outstanding: 10 }, capacity: rate, voters: [{ speed: rate }] };
    expect(simulate({ ...scenario, seconds: 300 }).written).toBeGreaterThan(1100);
  });
});

describe('writes that wait for checkpoints', () => {
  const workload = {
    load: { outstanding: 1 },
    capacity: (second, isPaced) => (second % 8 < 2 && !isPaced ? 0 : 4 / 3),
  };
  const voter = { speed: 1, link: 10, checkpoint: 300 };

  test('give a voter that is still fetching a head start', () => {
    const [bound, free] = [true, false].map((isCheckpointBound) =>
      simulate({ ...workload, isCheckpointBound, voters: [voter] }),
    );
    expect([bound.pacedFrom < 65, free.pacedFrom > 90]).toEqual([true, true]);
    expect(bound.caughtUpAt[0]).toBeLessThan(free.caughtUpAt[0] - 15);
  });

  test.each<[number, Voter]>([
    [30, { ...voter, checkpoint: Infinity }],
    [10, { ...voter, isDown: (second) => second < 60 || second > 67 }],
    [0, { ...voter, isDown: () => true }],
  ])('lose no more than %d s to a fetch that never ends', (seconds, each) => {
    const { pacedSeconds } = simulate({ ...workload, isCheckpointBound: true, voters: [each] });
    expect(pacedSeconds).toBeLessThan(seconds + 0.5);
  });
});

describe('a limit that cannot help', () => {
  test.each<[string, Voter]>([
    ['is down', { speed: 1, isDown: () => true }],
    ['is stuck', { speed: 0 }],
    ['gets stuck after its gap', { speed: (second) => (second < 66 ? 10 : 0) }],
    ['never finishes a checkpoint', { speed: 1, checkpoint: Infinity }],
    ['is hopelessly slow', { speed: 0.4 }],
    ['has a hopelessly slow link', { speed: 10, link: 0.3, isGreedy: true }],
  ])('is not tried for a voter that %s', (_, voter) => {
    for (const workload of [steady, saturating])
      expect(simulate({ ...workload, seconds: 400, voters: [voter] }).pacedSeconds).toBe(0);
  });

  test('is not tried for a voter that is hours behind', () => {
    const voter = { speed: 0.6, link: 3, checkpoint: 2700 };
    expect(simulate({ ...saturating, seconds: 1500, voters: [voter] }).pacedSeconds).toBe(0);
  });

  test.each<[string, number, Partial<Scenario>]>([
    ['the voter dies', 4, { voters: [{ speed: 1, isDown: (second) => second < 60 || second > 160 }] }],
    ['the voter gets stuck', 22, { voters: [{ speed: (second) => (second < 160 ? 1 : 0) }] }],
    ['the load drops', 12, { load: { rate: (second) => (second < 160 ? 1.2 : 0), queuedMax: 1 } }],
  ])('ends when %s, within %d s', (_, seconds, change) => {
    const { pacedFrom, pacedUntil } = simulate({ ...saturating, seconds: 400, voters: [{ speed: 1 }], ...change });
    expect(pacedFrom).toBeLessThan(160);
    expect(pacedUntil).toBeLessThan(160 + seconds);
  });

  test('is tried ever more rarely if the voter slows down with the writes', () => {
    const voter = { speed: (_, isPaced) => (isPaced ? 0.25 : 1) };
    const { pacedSeconds } = simulate({ ...saturating, seconds: 1800, voters: [voter] });
    expect(pacedSeconds).toBeGreaterThan(0);
    expect(pacedSeconds).toBeLessThan(90);
  });

  test.each<Voter>([{ speed: 0.9 }, { speed: 10, link: 0.9, isGreedy: true }])(
    'delays callers on a schedule briefly and rarely (%j)',
    (voter) => {
      const { pacedSeconds, waitMax } = simulate({ ...steady, seconds: 900, voters: [voter] });
      expect(pacedSeconds).toBeLessThan(30);
      expect(waitMax).toBeLessThanOrEqual(0.4);
    },
  );
});
