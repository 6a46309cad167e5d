import { runSeed, type Stage } from '@kimberlite/sim';
import { defaultTiming } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import { scenario } from '../canaries/canary.ts';
import { cast, settle, type Steps, steady } from '../canaries/scenarios.ts';
import { runOptionsOf } from '../canaries/run-options.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

// Random faults end before clock samples expire, so these partitions are scripted.

/** A backup's link to the primary. deaf: it receives nothing from the primary. mute: the reverse. cut: both. */
type Link = 'up' | 'deaf' | 'mute' | 'cut' | 'down';

/** Breaks the links, given in the order of views, for longer than a clock sample lives. Returns what happens next. */
function afterLongPartition(links: readonly Link[]) {
  const seen = { commits: false, keepsView: false };
  function* steps(stage: Stage): Steps {
    yield steady(stage);
    const { cluster, workload } = stage;
    const { a } = cast(stage);
    const view = cluster.primary?.view;
    for (const [index, backup] of stage.othersBehind(a).entries()) {
      const link = links[index];
      cluster.network.cut(a, backup, link === 'deaf' || link === 'cut');
      cluster.network.cut(backup, a, link === 'mute' || link === 'cut');
      if (link === 'down') stage.crash(backup);
    }
    yield stage.after((defaultTiming.clockSampleLifeMs + 1_000) * 1000);
    const before = workload.history.acknowledged;
    const commits = (): boolean => workload.history.acknowledged > before + 5;
    const isLate = stage.after(4_000_000);
    yield () => commits() || isLate();
    seen.commits = commits();
    seen.keepsView = cluster.states.every((state) => state.view === view);
    yield* settle(stage);
  }
  const world = scenario(steps, { thinkUs: 300_000, plenty: 1_000 }, { acknowledgedMin: 10, scrubSeconds: 60 });
  const { failure } = runSeed(1, { ...runOptionsOf(world), nodes: links.length + 1 }, platformHasher);
  expect(failure).toBeNull();
  return seen;
}

test.each<{ links: readonly Link[] }>([
  { links: ['cut', 'cut', 'up'] },
  { links: ['mute', 'up', 'mute'] },
  { links: ['cut', 'up', 'down'] },
  { links: ['cut', 'up', 'cut', 'up', 'cut'] },
  { links: ['deaf', 'up', 'deaf', 'down'] },
  { links: ['deaf', 'mute'] },
])('a primary that no majority answers hands over: $links', ({ links }) => {
  expect(afterLongPartition(links)).toEqual({ commits: true, keepsView: false });
});

test('a primary that a majority answers keeps its view', () => {
  expect(afterLongPartition(['cut', 'up', 'up'])).toEqual({ commits: true, keepsView: true });
});

test('a primary keeps its view when too few voters run to form another', () => {
  expect(afterLongPartition(['up', 'down', 'down'])).toEqual({ commits: false, keepsView: true });
});
